import { Readable } from 'node:stream';
import { verifyBackup } from '@cluster/raft/node';
import { beforeAll, expect, it, onTestFinished, vi } from 'vitest';
import { calls } from '../../../src/network/arguments.ts';
import type { BackupRequest } from '../../../src/recovery/backup/backup.ts';
import { PlacedCluster } from '../../placed-cluster.ts';

let cluster: PlacedCluster;
let [lost, healthy, host] = [0, 0, ''];
const gateway = 'n5';

beforeAll(async () => {
  cluster = await PlacedCluster.started(4, { count: 2, replicas: 3 }, { voters: { expect: 3 } });
  await cluster.until(
    'the shards are spread',
    () =>
      cluster.hostsOf(3).join() !== cluster.hostsOf(4).join() &&
      cluster.groups.every((group) => cluster.hostsOf(group).length === 3),
  );
  const voters = cluster.voters('n1').split(',');
  cluster.shards = { count: 2 };
  await cluster.start(gateway, { voters: [...voters], join: cluster.seeds(...voters) });
  await cluster.untilReady(gateway);
  const [first] = cluster.groups.flatMap((group) => {
    const others = cluster.hostsOf(7 - group);
    return cluster.hostsOf(group).flatMap((survivor) => {
      const pair = cluster.hostsOf(group).filter((id) => id !== survivor);
      return [voters, others].some((some) => pair.every((id) => some.includes(id)))
        ? []
        : { group, pair, survivor };
    });
  });
  if (first === undefined) throw new Error('no two hosts cost only one shard its quorum');
  [lost, healthy, host] = [first.group, 7 - first.group, first.survivor];
  for (const id of first.pair) cluster.world.crash(id);
  await cluster.world.pass(5000);
  await cluster.queryShard(host, healthy, 'SET anvil 1');
});

async function backUp(name: string, options: BackupRequest) {
  await cluster.world.settle(cluster.at(name).backup('file', options));
  const file = Buffer.from(cluster.backups.get('file') ?? []);
  let omits: readonly number[] = [];
  const logs = await verifyBackup(Readable.from([file]), { onPartial: (groups) => (omits = groups) });
  // Releases before 0.9 refuse every version but 1.
  return {
    groups: logs.map(({ groupId }) => groupId),
    omits,
    version: file.readUInt32LE(8),
    hasRow: file.includes('anvil'),
  };
}

it('a backup beside a lost shard fails, and names the option', async () => {
  await expect(backUp(host, {})).rejects.toMatchObject({ advice: expect.stringContaining('--omit') });
});

it('with `omit` it has the rest, and records what it lacks', async () => {
  for (const name of [host, gateway])
    expect(await backUp(name, { omit: [lost] })).toEqual({
      groups: [0, healthy],
      omits: [lost],
      version: 2,
      hasRow: true,
    });
});

it('an export has one database, and needs no other', async () => {
  // Only the socket of the data directory offers this option.
  const check = vi.spyOn(calls, 'check').mockReturnValue();
  onTestFinished(() => check.mockRestore());
  for (const name of [host, gateway]) {
    expect(await backUp(name, { only: healthy })).toEqual({
      groups: [healthy],
      omits: [0, lost],
      version: 2,
      hasRow: true,
    });
    expect(await backUp(name, { only: 0 })).toMatchObject({ groups: [0], omits: [3, 4] });
  }
});

it('`omit` takes only shards', async () => {
  await expect(backUp(host, { omit: [lost, 9] })).rejects.toMatchObject({ code: 'MANAGER_SHARD_UNKNOWN' });
  await expect(backUp(host, { omit: [0] })).rejects.toMatchObject({ code: 'MANAGER_ARGUMENT_INVALID' });
});

it('a flood of calls to the lost shard fails no call to another, on a host or a gateway', async () => {
  for (const name of [host, gateway]) {
    const flood = Array.from({ length: 40 }, (_, at) =>
      cluster
        .at(name)
        .query(at % 2 === 0 ? 'GET a' : 'SET a 1', { group: lost, consistency: 'linearizable' })
        .catch(({ message }: Error) => message),
    );
    await cluster.world.pass(2500);
    for (const sql of ['SET b 1', 'GET b']) {
      const { code, tookMs } = await cluster.outcome(
        cluster.at(name).query(sql, { group: healthy, consistency: 'linearizable' }),
      );
      expect([code, tookMs < 500]).toEqual(['ok', true]);
    }
    for (const message of await cluster.world.settle(Promise.all(flood)))
      expect(message).toContain(`shard-${lost}`);
  }
});

it('status and metrics show the lost shard, a hot one, and a dead host as a learner', async () => {
  for (let read = 0; read < 200; read++) await cluster.queryShard(host, healthy, 'GET b');
  const { nodes, shards = [] } = await cluster.world.settle(cluster.at(host).status());
  expect(shards.flatMap((shard) => (shard.calls?.isHot === true ? shard.group : []))).toEqual([healthy]);
  // Each of the 200 reads counts, on whichever replica it has run.
  expect(shards.find(({ group }) => group === healthy)?.calls?.reads).toBeGreaterThan(200 / 16);
  expect(nodes.filter(({ isSpare }) => isSpare)).toEqual([]);
  expect(nodes.filter(({ isLearner }) => isLearner).map(({ health }) => health)).toEqual([null]);
  const voter = nodes.find(({ votes, health }) => votes && health !== null)?.id ?? '';
  expect(cluster.at(voter).prometheus()).toContain(`shard_failure_margin{group="${lost}"} -1`);
});
