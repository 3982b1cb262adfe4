import { MetricsRegistry, silentLogger } from '@cluster/core';
import { engineOf } from '@cluster/transport/engine';
import { startTransport } from '@cluster/transport/node';
import { expect, it, onTestFinished } from 'vitest';
import { codeOf } from '../../src/errors.ts';
import { controlTypeIds } from '../../src/messaging/control-messages.ts';
import { messengerComponent } from '../../src/messaging/transport-adapter.ts';
import { createAuthority, issueNodeCertificate } from '../../src/node/authority.ts';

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
