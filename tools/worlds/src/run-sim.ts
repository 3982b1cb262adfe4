/** The `sim` command. */
import type { OwnWorld, SimulationFailure } from '@cluster/sim';
import { runOwnSeeds } from './own-worlds.ts';
import { runSeeds, type SeedsReport } from './run-seeds.ts';
import type { SimKind } from './sim-kind.ts';
import { planSim, type RunSimOptions, type SimPlan } from './sim-plan.ts';
import { tellReports, type WorldReport } from './sim-report.ts';
import { addCounts } from './world-kind.ts';

/** Every so many seeds of `manager`, `long-writes.ts` and `stale-reads.ts` run as well. They take much longer, and the lab does not load them. */
const wholeNodesEvery = 50;
/** Their part of a time limit. */
const wholeNodesShare = 0.25;

/**
 * @param names worlds to run; none = all.
 * @returns the exit code: 0 = every check held and coverage is complete, 1 = a check failed or coverage is incomplete, 2 = wrong
 * usage.
 */
export async function runSim(
  kinds: readonly SimKind[],
  names: readonly string[],
  options: RunSimOptions,
): Promise<number> {
  const plan = planSim(kinds, names, options);
  if (plan === null) return 2;
  const { range, chosen, failures, err } = plan;
  const traces = options.trace !== undefined && range.first === range.last ? options.trace : undefined;
  const reports: WorldReport[] = [];
  for (const kind of chosen) {
    const onSeed = progress(kind.name, err);
    const tell = (message: string): void => err(`${failurePrefix}${kind.name}: ${message}\n`);
    const onFailure = (_seed: number, failure: SimulationFailure): void =>
      tell(`${failure.message}; shrinking the fault script`);
    const hasWholeNodes = kind.name === 'manager' && kind.bug === undefined;
    const seconds = (plan.seconds ?? Infinity) * (hasWholeNodes ? 1 - wholeNodesShare : 1);
    const report =
      'runSeeds' in kind
        ? await kind.runSeeds(range, { failures, traces, seconds, onSeed, onFailure: tell, bug: kind.bug })
        : runSeeds(kind, range, { failures, traces, seconds, onSeed, onFailure });
    reports.push({ name: kind.name, report: hasWholeNodes ? await withWholeNodes(report, plan) : report });
  }
  return tellReports(reports, plan);
}

async function withWholeNodes(report: SeedsReport, plan: SimPlan): Promise<SeedsReport> {
  const { longWrites } = await import('./manager/long-writes.ts');
  const { staleReads } = await import('./manager/stale-reads.ts');
  return withWorld(await withWorld(report, longWrites, plan), staleReads, plan);
}

async function withWorld(
  report: SeedsReport,
  world: OwnWorld & { readonly name: string },
  plan: SimPlan,
): Promise<SeedsReport> {
  const seconds = ((plan.seconds ?? Infinity) * wholeNodesShare) / 2;
  const { steps, coverage, violations } = await runOwnSeeds(
    world,
    { ...plan, seconds },
    undefined,
    wholeNodesEvery,
  );
  const all = { ...report.coverage };
  addCounts(all, coverage);
  return {
    ...report,
    steps: report.steps + steps,
    coverage: all,
    violations: [...report.violations, ...violations],
  };
}

/** The beginning of a line that reports a failure immediately. */
export const failurePrefix = 'FAILED ';

/** Prints the progress of a world's seeds once a second. */
export function progress(
  name: string,
  err: (text: string) => void,
): (done: number, total: number, violations: number) => void {
  let toldAtMs = performance.now();
  return (done, total, violations) => {
    if (done < total && performance.now() - toldAtMs < 1000) return;
    toldAtMs = performance.now();
    err(`${name}: ${done} of ${total} seeds, ${violations} violations\n`);
  };
}
