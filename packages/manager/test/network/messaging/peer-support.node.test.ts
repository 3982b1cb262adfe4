import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { MetricsRegistry, silentLogger } from '@cluster/core';
import { engineOf } from '@cluster/transport/engine';
import { startTransport } from '@cluster/transport/node';
import { expect, it, onTestFinished } from 'vitest';
import { codeOf } from '../../../src/base/errors.ts';
import type { ControlMessage } from '../../../src/network/messaging/control.ts';
import { controlMessages, controlTypeIds } from '../../../src/network/messaging/control-messages.ts';
import { tryControl } from '../../../src/network/messaging/peer-support.ts';
import { messengerComponent } from '../../../src/network/messaging/transport-adapter.ts';
import { createAuthority, issueNodeCertificate } from '../../../src/node/authority.ts';
import { ClusterNetworkManager } from '../../../src/node/create.ts';

const host = '127.0.0.1';
const authority = await createAuthority();

async function start(nodeId: string, peerPort = 1) {
  const names = { clusterName: 'prod', nodeId };
  const transport = await startTransport(
    { ...names, tls: await issueNodeCertificate(authority, names), bind: { host, port: 0 } },
    { directory: { lookup: () => ({ host, port: peerPort }) }, logger: silentLogger },
  );
  onTestFinished(() => transport.stop());
  return { engine: engineOf(transport), messenger: messengerComponent(transport, new MetricsRegistry(), {}) };
}

it.each([
  ['a transport type', controlTypeIds.openSession, 'TRANSPORT_PEER_STARTING'],
  ['an extended type', controlTypeIds.engine, 'TRANSPORT_PEER_STARTING'],
  ['the connection of `cluster sql`', controlTypeIds.connection, 'TRANSPORT_UNKNOWN_TYPE'],
])('a starting node rejects %s (%i) with %s', async (_kind, typeId, code) => {
  const receiver = await start('n1');
  const { messenger } = await start('n2', receiver.messenger.address.port);
  const request = (id: number) => messenger.request('n1', id, new Uint8Array(0), {}).then(() => 'ok', codeOf);
  receiver.engine.isStarting = true;
  receiver.messenger.handle(controlTypeIds.groupLeader, ['node'], () => undefined);
  expect([await request(typeId), await request(controlTypeIds.groupLeader)]).toEqual([code, 'ok']);

  receiver.engine.isStarting = false;
  expect(await request(typeId)).toBe('TRANSPORT_UNKNOWN_TYPE');
});

it('a manager says that it is starting until it has all its handlers, so that no peer takes it for an old release', async () => {
  const restoring = Promise.withResolvers<() => void>();
  const names = { clusterName: 'prod', nodeId: 'n1' };
  const dataDir = await mkdtemp(join(tmpdir(), 'starting-'));
  onTestFinished(() => rm(dataDir, { recursive: true, force: true }));
  const placeholder = await start('n3');
  const { port } = placeholder.messenger.address;
  await placeholder.messenger.close();
  const manager = await ClusterNetworkManager.create({
    ...names,
    dataDir,
    bind: `${host}:0`,
    transport: { bind: `${host}:${port}` },
    tls: await issueNodeCertificate(authority, names),
    gossipKeys: [Buffer.alloc(32, 7).toString('base64')],
    logger: silentLogger,
    stateMachine: {
      restore: (done) =>
        restoring.resolve(() => done({ ok: true, value: { appliedIndex: 0, sessions: [] } })),
      apply: ({ entries }, done) => done({ ok: true, value: entries.map(() => new Uint8Array(0)) }),
    },
  });
  onTestFinished(() => manager.stop());
  const started = manager.start();
  const finishRestore = await restoring.promise;
  const { messenger } = await start('n2', port);
  const probe = () =>
    messenger.request('n1', controlTypeIds.clusterIdentity, new Uint8Array(0), {}).catch(codeOf);
  const whileStarting = await probe();
  finishRestore();
  await started;
  expect([whileStarting, await probe()]).toEqual(['TRANSPORT_PEER_STARTING', 'TRANSPORT_NOT_AUTHORIZED']);
});

it.each([
  { isStarting: true, type: 'failed' },
  { isStarting: false, type: 'unsupported' },
])('a message without a handler is $type if isStarting is $isStarting', async ({ isStarting, type }) => {
  const receiver = await start('n1');
  const { messenger } = await start('n2', receiver.messenger.address.port);
  receiver.engine.isStarting = isStarting;
  receiver.messenger.handle(controlTypeIds.releaseSupport, ['node'], () => undefined);
  const replyTo = async (message: ControlMessage<void, unknown>): Promise<string> =>
    (await tryControl(messenger, 'n1', message, undefined, {})).type;
  const { learners, nodeHealth, releaseSupport } = controlMessages;
  expect(await Promise.all([releaseSupport, nodeHealth, learners].map(replyTo))).toEqual([
    'response',
    type,
    type,
  ]);
});
