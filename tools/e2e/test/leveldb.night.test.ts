/** The lifecycle of `leveldb.system.test.ts` with 1 GiB and the default log compaction. It needs about 10 GB of disk space. */
import { expect, it, onTestFinished } from 'vitest';
import { installExample } from './leveldb/cluster.ts';
import { mebibyte, runLifecycle } from './leveldb/lifecycle.ts';

it.skipIf(process.platform !== 'linux')(
  'three processes keep 1 GiB in LevelDB, and their memory does not grow with it (Linux only)',
  { timeout: 3_600_000 },
  async () => {
    const project = await installExample();
    onTestFinished(() => project.remove());
    // On a busy machine, the default timeouts would spend the run on elections.
    const raft = { heartbeatMs: 200, electionTimeoutMinMs: 2000, electionTimeoutMaxMs: 4000 };
    const peaks = await runLifecycle(project, 1024 * mebibyte, raft);
    // The first quarter fills the Raft log and all caches. After it, the data grows by 768 MiB.
    const baseline = peaks.get('first quarter');
    for (const [step, peak] of peaks)
      for (const kind of ['heapUsed', 'external', 'rssAnon'] as const)
        expect.soft(peak[kind], `${kind} in ${step}`).toBeLessThan((baseline?.[kind] ?? 0) + 192);
  },
);
