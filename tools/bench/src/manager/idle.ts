/** What a node of three takes while nothing happens: with all defaults, and with a log that does not rest. */
import { mkdir } from 'node:fs/promises';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { bundle } from '@cluster/programs';
import type { Remote } from '../process/remote.ts';
import { Workplace } from '../process/workplace.ts';
import { issueServers, serverNames } from '../raft/clusters.ts';
import { type BenchRow, pairedRow } from '../result.ts';
import { type SessionsBenchOptions, startManagers } from './sessions.ts';

/** Before the first round, V8 gives back what the start has needed. That takes it some 20 s. */
const settlingRuns = 8;

/** With these entries, a bundle has a file for each package and all that it exports, as a release has. One large file takes more memory to load. */
const packageEntries = Object.fromEntries(
  [
    'core',
    'swim',
    'transport',
    'raft',
    'balancer',
    'health',
    'leases',
    'sessions',
    'transactions',
    'manager',
  ].map((name) => [name, join(import.meta.dirname, '../../../../packages', name, 'src/index.ts')]),
);

export function idleRows(
  { rounds, runMs, folder }: SessionsBenchOptions,
  say: (line: string) => void,
): Promise<{ readonly rows: readonly BenchRow[]; readonly expectations: readonly [] }> {
  return Workplace.use(async (place) => {
    const source = (name: string): string => join(import.meta.dirname, name);
    const outdir = (name: string): string => join(place.folder, name);
    // Apart, so that the limit loads nothing of ours.
    const { node } = await bundle({
      programs: { node: source('session-program.ts'), ...packageEntries },
      outdir: outdir('programs'),
    });
    const { bare } = await bundle({
      programs: { bare: source('heartbeat-program.ts') },
      outdir: outdir('limit'),
    });
    const three = (program: string): Remote[] =>
      serverNames.map((id) => place.start(id, program, [], { core: null }));
    const managers = async (name: string, rests: boolean): Promise<readonly Remote[]> => {
      await mkdir(outdir(name));
      return startManagers(three(node), name, outdir(name), rests ? {} : { raft: { rests } });
    };
    const identities = await issueServers();
    const heartbeats = async (everyMs: number): Promise<readonly Remote[]> => {
      const [first, ...others] = three(bare) as [Remote, ...Remote[]];
      const leader = await first.call('lead', { place: identities[first.name], everyMs });
      for (const other of others) await other.call('follow', { place: identities[other.name], leader });
      return [first, ...others];
    };
    const clusters = {
      'idle node': [await managers('usual', true), await heartbeats(1000)],
      'idle node, no rest': [await managers('awake', false), await heartbeats(50)],
    } as const;
    say(`idle nodes, ${((settlingRuns + rounds) * runMs) / 1000} s`);
    await sleep(settlingRuns * runMs);
    const watch = async (nodes: readonly Remote[]): Promise<Record<'shares' | 'mebibytes', number[]>> => {
      const [shares, mebibytes]: [number[], number[]] = [[], []];
      for (let round = 0; round < rounds; round++) {
        const beforeUs = await meanOf(nodes, 'cpuUs');
        const startMs = performance.now();
        await sleep(runMs);
        shares.push(((await meanOf(nodes, 'cpuUs')) - beforeUs) / (performance.now() - startMs) / 10);
        mebibytes.push((await meanOf(nodes, 'memory')) / 2 ** 20);
      }
      return { shares, mebibytes };
    };
    const rows = Object.entries(clusters).map(async ([name, nodes]) => {
      const [ours, limit] = await Promise.all([watch(nodes[0]), watch(nodes[1])]);
      const row = (what: string, unit: string, figure: keyof typeof ours): BenchRow =>
        pairedRow({
          case: `${name}: ${what}; limit: its heartbeats alone`,
          unit,
          higherIsBetter: false,
          ours: ours[figure],
          limit: limit[figure],
        });
      return [row('processor', '% of a core', 'shares'), row('memory', 'MiB', 'mebibytes')];
    });
    return { rows: (await Promise.all(rows)).flat(), expectations: [] };
  }, folder);
}

async function meanOf(nodes: readonly Remote[], figure: string): Promise<number> {
  const figures = await Promise.all(nodes.map((node) => node.call<number>(figure)));
  return figures.reduce((sum, one) => sum + one, 0) / nodes.length;
}
