import { Readable } from 'node:stream';
import { verifyBackup } from '@cluster/raft/node';
import { expect, it } from 'vitest';
import { PlacedCluster } from '../../placed-cluster.ts';
import { SimulatedCluster } from '../../simulated-cluster.ts';

it('the backup of a host without a vote warns if it lacks the records of the control store', async () => {
  const cluster = await PlacedCluster.started(4, { count: 1, replicas: 3 }, { voters: { expect: 3 } });
  const voters = cluster.voters('n1').split(',');
  const learner = ['n1', 'n2', 'n3', 'n4'].find((name) => !voters.includes(name)) as string;
  await cluster.until('it is a host', () => cluster.at(learner).leadership.status().voters.length === 3);
  await cluster.world.settle(cluster.at(learner).revoke('client/stolen'));
  // A stale backup needs the shard's log ID, which the main log records shortly after its first election.
  await cluster.world.pass(1000);
  const backUp = async (name: string) => {
    await cluster.world.settle(cluster.at(name).backup('file', { stale: true }));
    const [file, warnings] = [cluster.backups.get('file'), [] as string[]];
    await verifyBackup(Readable.from([file]), { onWarning: (text) => warnings.push(text) });
    return {
      hasRevocation: String(file).includes('client/stolen'),
      warns: warnings.some((text) => text.includes('revocations')),
    };
  };
  expect(await backUp(learner)).toEqual({ hasRevocation: true, warns: false });
  const [survivor = '', ...lost] = voters.toSorted(
    (a, b) => Number(cluster.hostsOf(3).includes(b)) - Number(cluster.hostsOf(3).includes(a)),
  );
  for (const name of lost) cluster.world.crash(name);
  await cluster.world.pass(5000);
  expect(await backUp(survivor)).toEqual({ hasRevocation: true, warns: false });
  expect(await backUp(learner)).toEqual({ hasRevocation: false, warns: true });
});

it('a backup fails while the control store has no quorum, and a stale one has the local records', async () => {
  const names = ['a', 'b', 'c'];
  const cluster = new SimulatedCluster(...names);
  cluster.hasShard = false;
  await cluster.startAll(names, { voters: names });
  await cluster.untilReady(...names);
  await cluster.world.settle(cluster.at('a').revoke('client/stolen'));
  await cluster.world.pass(1000);
  for (const name of ['b', 'c']) {
    cluster.world.crash(name);
    cluster.removeDirectory(name, 'records');
  }
  for (const name of ['b', 'c']) await cluster.start(name);
  expect(await cluster.query('a', 'SET x 1')).toBe('ok');
  await expect(cluster.world.settle(cluster.at('a').backup('file'))).rejects.toMatchObject({
    code: 'MANAGER_BACKUP_FAILED',
    message: expect.stringContaining('Cannot read the once() keys and revocations from the control store'),
    advice: expect.stringContaining('--stale'),
  });
  expect(cluster.backups.has('file')).toBe(false);
  await cluster.world.settle(cluster.at('a').backup('file', { stale: true }));
  expect(String(cluster.backups.get('file'))).toContain('client/stolen');
});

it('a backup waits while the local replica of the control store opens', async () => {
  const cluster = new SimulatedCluster('a');
  cluster.hasShard = false;
  await cluster.start('a', { voters: ['a'] });
  expect(await cluster.query('a', 'SET x 1')).toBe('ok');
  await cluster.world.settle(cluster.at('a').backup('first'));
  Object.assign(cluster.world.diskOf('a').options, { accessMs: 50, syncMs: 50 });
  const locking = cluster.at('a').locks.acquire('job');
  await cluster.world.settle(Promise.all([cluster.at('a').backup('file'), locking]));
  expect(cluster.backups.has('file')).toBe(true);
});
