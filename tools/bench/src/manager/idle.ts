/** What a node of three takes while nothing happens: with all defaults, and with a log that rests. */
import { mkdir } from 'node:fs/promises';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { bundle } from '@cluster/programs';
import type { Remote } from '../process/remote.ts';
import { Workplace } from '../process/workplace.ts';
import { type BenchRow, pairedRow } from '../result.ts';
import { type SessionsBenchOptions, startManagers } from './sessions.ts';

/** Before the first round, V8 gives back what the start has needed. That takes it some 20 s. */
const settlingRuns = 8;

export function idleRows(
  { rounds, runMs, folder }: SessionsBenchOptions,
  say: (line: string) => void,
): Promise<{ readonly rows: readonly BenchRow[]; readonly expectations: readonly [] }> {
  return Workplace.use(async (place) => {
    const programs = { node: join(import.meta.dirname, 'session-program.ts') };
    const { node } = await bundle({ programs, outdir: join(place.folder, 'programs') });
    const start = async (name: string, rests: boolean): Promise<readonly Remote[]> => {
      const nodes = ['n1', 'n2', 'n3'].map((id) => place.start(id, node, [], { core: null }));
      await mkdir(join(place.folder, name));
      return startManagers(nodes, name, join(place.folder, name), rests ? { raft: { rests } } : {});
    };
    const clusters = {
      'idle node': await start('usual', false),
      'idle node, rests': await start('rests', true),
    };
    say(`idle nodes, ${((settlingRuns + rounds) * runMs) / 1000} s`);
    await sleep(settlingRuns * runMs);
    const rows = Object.entries(clusters).map(async ([name, nodes]) => {
      const [shares, mebibytes]: [number[], number[]] = [[], []];
      for (let round = 0; round < rounds; round++) {
        const beforeUs = await meanOf(nodes, 'cpuUs');
        const startMs = performance.now();
        await sleep(runMs);
        shares.push(((await meanOf(nodes, 'cpuUs')) - beforeUs) / (performance.now() - startMs) / 10);
        mebibytes.push((await meanOf(nodes, 'memory')) / 2 ** 20);
      }
      const alone = { higherIsBetter: false, limit: [] };
      return [
        pairedRow({ case: `${name}: processor`, unit: '% of a core', ours: shares, ...alone }),
        pairedRow({ case: `${name}: memory`, unit: 'MiB', ours: mebibytes, ...alone }),
      ];
    });
    return { rows: (await Promise.all(rows)).flat(), expectations: [] };
  }, folder);
}

async function meanOf(nodes: readonly Remote[], figure: string): Promise<number> {
  const figures = await Promise.all(nodes.map((node) => node.call<number>(figure)));
  return figures.reduce((sum, one) => sum + one, 0) / nodes.length;
}
