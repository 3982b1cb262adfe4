/** The run of `partitioned.system.test.ts` with 384 MiB. It needs about 2 GB of disk space. */
import { it, onTestFinished } from 'vitest';
import { installExample, PartitionedCluster } from './partitioned/cluster.ts';
import { expectHalfEach, surviveFaults, Workload } from './partitioned/scenario.ts';

it(
  'six nodes keep 384 MiB through faults, and each disk holds half of it',
  { timeout: 3_600_000 },
  async () => {
    const project = await installExample();
    onTestFinished(() => project.remove());
    const cluster = await PartitionedCluster.form(project, 2 ** 20);
    const workload = new Workload(cluster);
    await cluster.settle();
    await workload.fill(384 * 2 ** 20);
    expectHalfEach(cluster, workload, '.');
    await surviveFaults(cluster, workload);
  },
);
