import { MetricsRegistry, silentLogger } from '@cluster/core';
import { engineOf } from '@cluster/transport/engine';
import { startTransport } from '@cluster/transport/node';
import { expect, it, onTestFinished } from 'vitest';
import { codeOf } from '../../../src/base/errors.ts';
import { raw } from '../../../src/network/messaging/control.ts';
import { controlMessages, controlTypeIds } from '../../../src/network/messaging/control-messages.ts';
import { extended } from '../../../src/network/messaging/extended-types.ts';
import { tryControl } from '../../../src/network/messaging/peer-support.ts';
import { messengerComponent } from '../../../src/network/messaging/transport-adapter.ts';
import { createAuthority, issueNodeCertificate } from '../../../src/node/authority.ts';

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

/** The highest message ID in the sources of each release. */
const lastIds = {
  '0.1': 33,
  '0.2': 44,
  '0.3': 51,
  '0.4': extended(7),
  '0.5': extended(14),
  '0.6': extended(19),
  '0.7': extended(35),
  '0.8': extended(86),
  '0.9': extended(187),
  '0.10': Infinity,
};

it('each message declares the first release that has its ID', () => {
  for (const [name, { id, since }] of Object.entries(controlMessages))
    expect([name, since]).toEqual([name, Object.entries(lastIds).find(([, last]) => id <= last)?.[0]]);
});

it.each([
  ...Object.entries(lastIds).map(([release, lastId]) => ({ peer: release, lastId, saysStarting: false })),
  { peer: '0.4, starting', lastId: 0, saysStarting: false },
  { peer: '0.6, starting', lastId: 0, saysStarting: true },
])('classifies the reply to every message from a peer of $peer', async ({ lastId, saysStarting }) => {
  const receiver = await start('n1');
  const { messenger } = await start('n2', receiver.messenger.address.port);
  receiver.engine.isStarting = saysStarting;
  for (const id of Object.values(controlTypeIds))
    if (id <= lastId) receiver.messenger.handle(id, ['node'], (bytes) => bytes);
  const expected = (id: number): string => {
    if (id <= lastId) return 'response';
    if (saysStarting) return 'failed';
    return id > lastIds['0.4'] ? 'unsupported' : 'undetermined';
  };
  for (const [name, message] of Object.entries(controlMessages)) {
    const echo = { ...message, request: raw, response: raw };
    const { type } = await tryControl(messenger, 'n1', echo, Uint8Array.of(7), {});
    expect([name, type]).toEqual([name, expected(message.id)]);
  }
});
