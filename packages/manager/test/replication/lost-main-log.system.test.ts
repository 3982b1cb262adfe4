// Hosts that have lost the main Raft log, but still have their placed shards.
import { expect, it } from 'vitest';
import { PlacedCluster } from '../placed-cluster.ts';

const three = ['n1', 'n2', 'n3'];

async function withoutMainLog(...names: readonly string[]) {
  const cluster = await PlacedCluster.started(3, { count: 1, replicas: 3 });
  expect(await cluster.queryShard('n1', 3, 'ADD a 5')).toBe(5);
  await cluster.world.pass(500);
  for (const name of names) {
    cluster.world.crash(name);
    for (const path of ['wal', 'wal.mark', 'snapshots', 'main', 'records'])
      cluster.removeDirectory(name, path);
  }
  const start = (name: string, bootstrap: 'auto' | 'never', seeds = three): Promise<string> =>
    cluster.start(name, { voters: { expect: 3 }, join: cluster.seeds(...seeds), bootstrap }).then(
      () => 'started',
      ({ code }: { readonly code: string }) => code,
    );
  return { cluster, start };
}

it('no bootstrap deletes the Raft logs of their shards', async () => {
  const { cluster, start } = await withoutMainLog(...three);
  // The Raft log is then the only place that has the write.
  for (const name of three) cluster.removeDirectory(name, 'shard-3');
  const outcomes: string[] = [];
  for (const name of three) outcomes.push(await start(name, 'auto'));
  await cluster.world.pass(5000);
  for (const name of three) await start(name, 'never');
  await cluster.world.pass(5000);
  expect(three.map((name) => cluster.databaseOf(name, 3).values.get('a'))).toEqual([5, 5, 5]);
  outcomes.push(await start('n1', 'auto'));
  expect([...new Set(outcomes)]).toEqual(['MANAGER_SHARDS_MISMATCH']);
});

it('they do not exchange their shards for the empty ones of a new cluster', async () => {
  const { cluster, start } = await withoutMainLog(...three);
  const fresh = ['n4', 'n5', 'n6'];
  for (const name of fresh) await start(name, 'auto', fresh);
  expect(await cluster.queryShard('n4', 3, 'COUNT')).toBe(0);
  const lines: string[] = [];
  cluster.onLog = (_name, message, fields) => void lines.push(message + JSON.stringify(fields));
  await start('n1', 'never', fresh);
  await cluster.world.pass(15_000);
  expect(cluster.hostsOf(3)).toContain('n1');
  expect(lines.join('\n')).toContain('has shards of a different cluster');
});

it('one of them rejoins its cluster, and then starts as usual', async () => {
  const { cluster, start } = await withoutMainLog('n3');
  expect(await start('n3', 'never')).toBe('started');
  await cluster.untilReady('n3');
  expect(await cluster.queryShard('n3', 3, 'ADD a 1')).toBe(6);
  await cluster.world.pass(500);
  expect(await start('n3', 'auto')).toBe('started');
});
