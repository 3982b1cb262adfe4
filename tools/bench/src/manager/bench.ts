/** `bench manager`: what the manager adds to its parts. Each subject has a file of its own, and gives rows. */
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { pathToFileURL } from 'node:url';
import { bundle } from '@cluster/programs';
import { Workplace } from '../process/workplace.ts';
import type { BenchResult, BenchRow, Expectation } from '../result.ts';
import { idleRows } from './idle.ts';
import { proposalRows, type ProposalsBenchOptions } from './proposals.ts';
import { type SessionFailoverOptions, sessionFailoverRows } from './session-failover.ts';
import type * as measuredMemory from './session-memory.ts';
import type { SessionMemoryOptions } from './session-memory.ts';
import { sessionReplacementRows } from './session-replacement.ts';
import { sessionRows, type SessionsBenchOptions } from './sessions.ts';
import { transactionRows, type TransactionsBenchOptions } from './transactions.ts';
import { watchedRows } from './watched.ts';

export const managerCases = [
  'calls',
  'failover',
  'idle',
  'memory',
  'proposals',
  'replacement',
  'transactions',
  'watched',
] as const;

export type ManagerBenchOptions = TransactionsBenchOptions &
  SessionFailoverOptions &
  SessionsBenchOptions &
  ProposalsBenchOptions &
  SessionMemoryOptions & {
    /** Some of {@link managerCases}. */
    readonly cases: readonly string[];
  };

export const managerDefaults: ManagerBenchOptions = {
  cases: managerCases,
  rounds: 3,
  clients: [1, 16],
  runMs: 3000,
  kills: 3,
  sessions: 50_000,
  folder: tmpdir(),
};
export const managerQuick: ManagerBenchOptions = {
  ...managerDefaults,
  rounds: 1,
  runMs: 500,
  kills: 1,
  sessions: 2000,
};

interface Measured {
  readonly rows: readonly BenchRow[];
  readonly expectations: readonly Expectation[];
}

export async function benchManager(
  options: ManagerBenchOptions,
  say: (line: string) => void = () => undefined,
): Promise<BenchResult> {
  // Bundled, as users run it: the source loader sets the name of every function each time one is created.
  const bundled = <T>(name: string, run: (path: string) => Promise<T>): Promise<T> =>
    Workplace.use(async ({ folder }) => {
      const programs = { [name]: join(import.meta.dirname, `${name}.ts`) };
      const paths = await bundle({ programs, outdir: folder });
      return run(pathToFileURL(paths[name] as string).href);
    });
  const subjects: Readonly<Record<(typeof managerCases)[number], () => Promise<Measured>>> = {
    calls: () => sessionRows(options, say),
    failover: () => sessionFailoverRows(options, say),
    idle: () => idleRows(options, say),
    memory: () =>
      bundled('session-memory', async (path) =>
        ((await import(path)) as typeof measuredMemory).sessionMemoryRows(options, say),
      ),
    proposals: () => proposalRows(options, say),
    replacement: () => sessionReplacementRows(say),
    transactions: () => transactionRows(options, say),
    watched: () => watchedRows(options, say),
  };
  const all: Measured[] = [];
  for (const name of managerCases) if (options.cases.includes(name)) all.push(await subjects[name]());
  return {
    name: 'manager',
    config: { ...options, nodes: 3 },
    rows: all.flatMap(({ rows }) => rows),
    expectations: all.flatMap(({ expectations }) => expectations),
  };
}
