/** The run of `partitioned.system.test.ts` with 384 MiB, a wiped disk and a restart of all nodes. It needs about 2 GB of disk space. */
import { rmSync } from 'node:fs';
import { expect, it, onTestFinished } from 'vitest';
import { installExample, PartitionedCluster } from './partitioned/cluster.ts';
import { expectHalfEach, replaceNode, Workload } from './partitioned/scenario.ts';

it(
  'six nodes keep 384 MiB through faults, and each disk holds half of it',
  { timeout: 3_600_000 },
  async () => {
    const project = await installExample();
    onTestFinished(() => project.remove());
    const cluster = await PartitionedCluster.form(project, [
      '--replace-after-ms',
      '5000',
      '--log-bytes',
      '1048576',
    ]);
    const workload = new Workload(cluster);
    await cluster.settle();
    await workload.fill(384 * 2 ** 20);
    await replaceNode(cluster, workload);
    expectHalfEach(cluster, workload, '.');

    await workload.during('n4 returns with a wiped disk', async () => {
      await cluster.kill('n4');
      rmSync(cluster.path('n4'), { recursive: true });
      cluster.start('n4');
      await cluster.settle();
      await expect
        .poll(() => cluster.bytes('n4', 'partitions/groups') / workload.bytes, {
          timeout: 240_000,
          interval: 500,
        })
        .toBeGreaterThan(0.45);
    });
    const { running } = cluster;
    await cluster.kill(...running);
    for (const id of running) cluster.start(id);
    await cluster.settle();
    await workload.verify();
    await cluster.kill('n1', 'n2');
    await workload.verify();
  },
);
