import { expect, it } from 'vitest';
import type { ClusterMessageInput } from '../../../src/network/messaging/messages.ts';
import { SimulatedCluster } from '../../simulated-cluster.ts';

const log = { kind: 'ReplicationLog', term: 0, fromIndex: 0 } as const;
const sync = { kind: 'MetadataSync', nodeId: 'n1', version: 1 } as const;

async function twoNodes(): Promise<SimulatedCluster> {
  const cluster = new SimulatedCluster('n1', 'n2');
  cluster.hasShard = false;
  await cluster.startAll(['n1', 'n2'], { voters: ['n2'] });
  await cluster.untilReady('n1', 'n2');
  return cluster;
}

it.each<[string, ClusterMessageInput]>([
  ['a MetadataSync with entries', { ...sync, entries: { role: 'indexer' } }],
  ['a ReplicationLog with an entry', { ...log, entries: [Uint8Array.of(1)] }],
  [
    'a ReplicationLog with a term and an entry as long as an anchor',
    { ...log, term: 1, entries: [new Uint8Array(40)] },
  ],
])('%s fails its sender, unless a handler takes it', async (_, message) => {
  const cluster = await twoNodes();
  const send = (): Promise<unknown> => cluster.world.settle(cluster.at('n1').sendMessage('n2', message));
  const unregister = cluster.at('n2').onMessage(message.kind, () => undefined);
  await send();
  unregister();
  await expect(send()).rejects.toMatchObject({ remoteCode: 'MANAGER_NO_HANDLER' });
});

it('requests without a payload, and those of a change feed, need no handler', async () => {
  const cluster = await twoNodes();
  const [n1, { world }] = [cluster.at('n1'), cluster];
  await world.settle(n1.sendMessage('n2', { ...sync, entries: {} }));
  await world.settle(n1.sendMessage('n2', { ...log, term: 3, entries: [] }));
  const feed = n1.logEntries();
  for (const value of [1, 2, 3]) {
    const next = feed.next();
    await world.pass(200);
    expect(await cluster.query('n2', `SET x ${value}`)).toBe('ok');
    expect((await world.settle(next)).done).toBe(false);
  }
});
