/** CPU and memory of an idle node in a cluster of three: with the defaults, and with quiescence disabled. */
import { mkdir } from 'node:fs/promises';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { bundle, freePorts, hasCommand } from '@cluster/programs';
import type { Remote } from '../process/remote.ts';
import { Workplace } from '../process/workplace.ts';
import { serverNames } from '../raft/clusters.ts';
import { type BenchRow, pairedRow } from '../result.ts';
import { type Usage, usageOf } from '../swim/pool.ts';
import { type SessionsBenchOptions, startManagers } from './sessions.ts';

/** Before the first round, V8 releases the memory used at startup. That may take more than a minute. */
const settlingRuns = 30;
/** A round has to be long, because requesting its figures also wakes a node. */
const roundRuns = 5;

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
    const { node } = await bundle({
      programs: { node: source('session-program.ts'), ...packageEntries },
      outdir: outdir('programs'),
    });
    const three = (program: string): Remote[] =>
      serverNames.map((id) => place.start(id, program, [], { core: null }));
    const managers = async (name: string, rests: boolean): Promise<readonly Remote[]> => {
      await mkdir(outdir(name));
      return startManagers(three(node), name, outdir(name), rests ? {} : { raft: { rests } });
    };
    const clusters = {
      'idle node': await managers('usual', true),
      'idle node, no quiescence': await managers('awake', false),
    };
    const agents =
      process.platform === 'linux' && hasCommand('serf', 'version') ? await startSerf(place) : null;
    say(`idle nodes, ${((settlingRuns + rounds * roundRuns) * runMs) / 1000} s`);
    await sleep(settlingRuns * runMs);
    const watch = async (read: () => Promise<Usage>): Promise<Record<'shares' | 'mebibytes', number[]>> => {
      const [shares, mebibytes]: [number[], number[]] = [[], []];
      for (let round = 0, before = await read(); round < rounds; round++) {
        const startMs = performance.now();
        await sleep(roundRuns * runMs);
        const now = await read();
        shares.push((100 * (now.cpuMs - before.cpuMs)) / now.members / (performance.now() - startMs));
        mebibytes.push(now.residentKib / now.members / 1024);
        before = now;
      }
      return { shares, mebibytes };
    };
    const watchingSerf = agents && watch(() => usageOf(agents, agents.length));
    const rows = Object.entries(clusters).map(async ([name, nodes]) => {
      const [ours, serf] = await Promise.all([watch(() => askUsage(nodes)), watchingSerf]);
      const row = (what: string, unit: string, figure: keyof typeof ours): BenchRow =>
        pairedRow({
          case: `${name}: ${what}`,
          unit,
          higherIsBetter: false,
          ours: ours[figure],
          limit: [],
          peers: serf === null ? {} : { Serf: serf[figure] },
        });
      return [row('CPU', '% of a core', 'shares'), row('memory', 'MiB', 'mebibytes')];
    });
    return { rows: (await Promise.all(rows)).flat(), expectations: [] };
  }, folder);
}

async function askUsage(nodes: readonly Remote[]): Promise<Usage> {
  const sumOf = async (figure: string): Promise<number> => {
    const figures = await Promise.all(nodes.map((node) => node.call<number>(figure)));
    return figures.reduce((sum, one) => sum + one, 0);
  };
  const [cpuUs, bytes] = await Promise.all([sumOf('cpuUs'), sumOf('memory')]);
  return { cpuMs: cpuUs / 1000, residentKib: bytes / 1024, members: nodes.length };
}

/** @returns the process ids of three agents with encrypted gossip. */
async function startSerf(place: Workplace): Promise<readonly number[]> {
  const addresses = (await freePorts(2 * serverNames.length)).map((port) => `127.0.0.1:${port}`);
  return serverNames.map((name, at) => {
    const args = [
      'agent',
      `-node=${name}`,
      `-bind=${addresses[2 * at]}`,
      `-rpc-addr=${addresses[2 * at + 1]}`,
      `-encrypt=${Buffer.alloc(32, 7).toString('base64')}`,
      `-retry-join=${addresses[0]}`,
      '-retry-interval=1s',
    ];
    return place.startForeign(`serf ${name}`, 'serf', args, (error) => {
      throw error;
    }).pid;
  });
}
