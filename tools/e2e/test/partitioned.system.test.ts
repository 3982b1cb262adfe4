/** Runs `docs/examples/partitioned` from the packed packages. `partitioned.night.test.ts` has more data. */
import { readdirSync } from 'node:fs';
import { createRequire } from 'node:module';
import { basename, dirname, join } from 'node:path';
import { beforeAll, it } from 'vitest';
import { installExample, PartitionedCluster } from './partitioned/cluster.ts';
import { expectHalfEach, surviveFaults, Workload } from './partitioned/scenario.ts';
import { packTimeoutMs, type Project } from './testing.ts';

let project: Project;

beforeAll(async () => {
  project = await installExample();
  return () => project.remove();
}, packTimeoutMs);

/** After a snapshot install, LevelDB keeps the replaced values until its next compaction, which would make the sizes depend on timing. */
async function compact(directory: string): Promise<void> {
  const { ClassicLevel } = createRequire(join(project.directory, 'package.json'))('classic-level');
  for (const name of readdirSync(directory, { recursive: true, encoding: 'utf8' })) {
    if (basename(name) !== 'CURRENT') continue;
    const db = new ClassicLevel(join(directory, dirname(name)), { keyEncoding: 'buffer' });
    await db.open();
    await db.compactRange(Buffer.of(0), Buffer.of(255, 255));
    await db.close();
  }
}

it(
  'keeps every acknowledged key while nodes die and lose their disks, and stores half of the data on each',
  { timeout: 900_000 },
  async () => {
    // With so short a Raft log, the wiped node receives snapshots.
    const cluster = await PartitionedCluster.form(project, 2 ** 17);
    const workload = new Workload(cluster);
    await cluster.settle();
    await workload.fill(12 * 2 ** 20);
    const ids = cluster.running;
    await surviveFaults(cluster, workload);
    await cluster.kill(...cluster.running);
    for (const id of ids) await compact(cluster.path(id, 'groups'));
    expectHalfEach(cluster, workload, 'groups', ids);
  },
);
