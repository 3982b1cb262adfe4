/** `bench fetch`: `balancer.fetch` beside undici's `BalancedPool`, over four HTTP servers. Each contender is a process of its own. */
import type { Remote } from '@cluster/programs';
import { inRounds, type Say } from '../measure.ts';
import { killAll, profiled } from '../process/remotes.ts';
import { Workplace } from '../process/workplace.ts';
import { type BenchResult, combined, comparedRows, cost, type Measured, plainRow, rate } from '../result.ts';
import { sum } from '../statistics.ts';
import type { Contender, LoadOrder, LoadRun } from './client-program.ts';

export interface FetchBenchOptions extends LoadOrder {
  readonly rounds: number;
  readonly warmUpMs: number;
  /** How late the slow server responds. */
  readonly slowMs: number;
  /** A directory for CPU profiles of the clients. */
  readonly profile?: string | undefined;
}

export const fetchDefaults: FetchBenchOptions = {
  rounds: 5,
  runMs: 1000,
  warmUpMs: 3000,
  callers: 16,
  slowMs: 100,
};
export const fetchQuick: FetchBenchOptions = { ...fetchDefaults, rounds: 1, runMs: 300, warmUpMs: 300 };

const contenders: readonly Contender[] = [
  'ours',
  'round robin',
  'BalancedPool fetch',
  'with RetryAgent',
  'BalancedPool request',
];

export function benchFetch(options: FetchBenchOptions, say: Say): Promise<BenchResult> {
  const { callers, profile, rounds, runMs, slowMs, warmUpMs } = options;
  return Workplace.use(async (place) => {
    const programs = await place.bundle({
      server: 'fetch/server-program.ts',
      client: 'fetch/client-program.ts',
    });
    const servers = place.start('servers', programs.server, { core: 0 });

    const compare = async (title: string, delaysMs: readonly (number | null)[]): Promise<Measured> => {
      const urls: string[] = [];
      for (const delayMs of delaysMs) urls.push(await servers.call<string>('listen', delayMs));
      const clients = new Map<string, Remote>();
      for (const name of contenders) {
        const client = place.start(name, programs.client, { core: 1 });
        clients.set(name, client);
        await client.call('use', { name, urls });
        await client.call('run', { callers, runMs: warmUpMs });
      }
      const runs = await profiled([...clients.values()], profile, title, () =>
        inRounds(contenders, rounds, async (name) => {
          const run = await (clients.get(name) as Remote).call<LoadRun>('run', { callers, runMs });
          say(`${title}, ${name}: ${Math.round(run.perSecond)}/s, p99 ${run.p99Ms.toFixed(1)} ms`);
          return run;
        }),
      );
      await killAll(clients.values());
      const failures = contenders.map((name) => {
        const shares = runs[name]?.map(({ failedShare }) => failedShare) ?? [];
        return [name, (100 * sum(shares)) / shares.length] as const;
      });
      const { ours: failed = NaN, 'round robin': limit = null, ...peers } = Object.fromEntries(failures);
      return {
        rows: [
          ...comparedRows(runs, 'round robin', [
            rate(`${title}: throughput`, 'requests/s', ({ perSecond }) => perSecond),
            cost(`${title}: p50`, 'ms', ({ p50Ms }) => p50Ms),
            cost(`${title}: p99`, 'ms', ({ p99Ms }) => p99Ms),
            cost(`${title}: client CPU time`, 'µs/request', ({ cpuUs }) => cpuUs),
          ]),
          // A ratio to zero means nothing.
          { ...plainRow(`${title}: failures`, '%', failed, { limit, peers }), ratioToLimit: null },
        ],
        expectations: [{ what: `${title}: no request through balancer.fetch failed`, held: failed === 0 }],
      };
    };

    const parts = [
      await compare('healthy', [0, 0, 0, 0]),
      await compare('one slow, one dead', [0, slowMs, 0, null]),
    ];
    return { name: 'fetch', config: { ...options }, limitName: 'round robin', ...combined(parts) };
  });
}
