import { Readable } from 'node:stream';
import { verifyBackup } from '@cluster/raft/node';
import { expect, it } from 'vitest';
import { PlacedCluster } from '../../placed-cluster.ts';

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
