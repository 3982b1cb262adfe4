/** Prints the results of the `sim` command, and decides its exit code. */
import type { SeedsReport, Violation } from './run-seeds.ts';
import { renderScript } from './shrink.ts';
import type { SimPlan } from './sim-plan.ts';
import { addCounts } from './world-kind.ts';

/** What the seeds of one world have shown. */
export interface WorldReport {
  readonly name: string;
  readonly report: SeedsReport;
  /** The file of a user's world, which the lab needs to repeat a run. */
  readonly file?: string | undefined;
}

/** Enough to reach every coverage goal. A sweep with a time limit that runs fewer seeds only reports the goals that it missed. */
const fullSweepSeeds = 1000;
/** The worlds of whole nodes reach their goals in shorter ranges, which are full sweeps if they complete. */
const fullRangeSeedsMin = 200;

/** @returns 0 when every check held and coverage is complete, else 1. */
export function tellReports(
  reports: readonly WorldReport[],
  { json, out, err, isInstalled, range, seconds }: SimPlan,
): number {
  for (const report of reports) printReport(report, json ? err : out, isInstalled);
  const violations = reports.flatMap(({ report }) => report.violations);
  const missing = reports.flatMap(({ name, report }) => report.missing.map((count) => `${name}: ${count}`));
  if (json) {
    const all = summary(
      reports.map(({ report }) => report),
      violations,
    );
    out(`${JSON.stringify({ ...all, missing })}\n`);
  }
  const seedsMin = Math.min(fullSweepSeeds, Math.max(fullRangeSeedsMin, range.last - range.first + 1));
  const lacksCoverage = reports.some(
    ({ report }) => report.missing.length > 0 && (seconds === undefined || report.seeds >= seedsMin),
  );
  return violations.length > 0 || lacksCoverage ? 1 : 0;
}

function summary(reports: readonly SeedsReport[], violations: readonly Violation[]): object {
  const coverage: Record<string, number> = {};
  for (const report of reports) addCounts(coverage, report.coverage);
  return {
    seeds: reports.reduce((sum, { seeds }) => sum + seeds, 0),
    steps: reports.reduce((sum, { steps }) => sum + steps, 0),
    coverage,
    violations,
  };
}

function printReport(
  { name, report, file }: WorldReport,
  out: (text: string) => void,
  isInstalled: boolean,
): void {
  const [step, lab] = isInstalled
    ? ['npx cluster-lab step', 'npx cluster-lab']
    : ['pnpm step', file === undefined ? 'pnpm lab' : `pnpm lab ${file}`];
  const missed = report.missing.length === 0 ? '' : `; missed coverage goals: ${report.missing.join(', ')}`;
  out(
    `${name}: ${report.seeds} seeds, ${report.steps} steps, ${report.violations.length} violations${missed}\n`,
  );
  const width = Math.max(...Object.keys(report.coverage).map((key) => key.length), 0);
  for (const [key, count] of Object.entries(report.coverage)) {
    const zero = report.missing.includes(key)
      ? '   never happened: not covered by these seeds, run more'
      : '';
    out(`  ${key.padEnd(width)}  ${String(count).padStart(9)}${zero}\n`);
  }
  for (const { message, trace, script, shrunkFrom } of report.violations) {
    const explanation = trace.endsWith('.log') ? trace : `${step} ${trace}, or ${lab} ${trace},`;
    out(`  ${message}\n    ${explanation} explains it\n`);
    if (script === undefined) continue;
    out(`    ${script.length} of its ${shrunkFrom} faults are enough:\n${renderScript(script)}`);
  }
  const invariants = new Set(report.violations.map(({ invariant }) => invariant));
  // Among many failures of one kind, a second kind would go unnoticed.
  for (const invariant of report.violations.length > 1 ? invariants : []) {
    const seeds = report.violations.filter((one) => one.invariant === invariant).map(({ seed }) => seed);
    out(`  violated in ${seeds.length} seeds, first in ${seeds[0]}: ${invariant}\n`);
  }
}
