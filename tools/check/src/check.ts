import { type CheckStep, checkSteps } from './steps.ts';
import { workspaceRoot } from './workspace.ts';

export interface CheckOptions {
  /** Default: the checkout this file belongs to. */
  readonly root?: string;
  /** Names of the steps to run. Default: all. */
  readonly only?: readonly string[];
  /** Lets turbo skip the tasks whose inputs are unchanged since they last passed. Default: true. */
  readonly cache?: boolean;
  /** Takes each line of the report. Default: standard output. */
  readonly print?: (line: string) => void;
}

export interface StepReport {
  readonly name: string;
  readonly ok: boolean;
  readonly output: string;
}

export const printLine = (line: string): void => void process.stdout.write(`${line}\n`);

/**
 * Runs every step, also after one has failed, and prints what each found.
 *
 * @throws RangeError when `only` names a step that does not exist.
 */
export async function runCheck(options: CheckOptions = {}): Promise<StepReport[]> {
  const { root = workspaceRoot(), only, cache = true, print = printLine } = options;
  const unknown = only?.find((name) => checkSteps.every((step) => step.name !== name));
  if (unknown !== undefined) {
    const names = checkSteps.map((step) => step.name).join(', ');
    throw new RangeError(`unknown step '${unknown}'; the steps are ${names}`);
  }
  const reports: StepReport[] = [];
  for (const step of checkSteps) {
    if (only !== undefined && !only.includes(step.name)) continue;
    const startedMs = performance.now();
    const report = await runStep(step, root, cache);
    const seconds = ((performance.now() - startedMs) / 1000).toFixed(1);
    print(`${report.ok ? 'ok    ' : 'FAILED'}  ${step.name}: ${step.what} (${seconds} s)`);
    if (!report.ok) {
      for (const line of report.output.split('\n')) print(`          ${line}`);
      print(`          to fix it: ${step.fix}`);
    }
    reports.push(report);
  }
  return reports;
}

/** A step that throws counts as failed. */
async function runStep(step: CheckStep, root: string, cache: boolean): Promise<StepReport> {
  try {
    const { ok, output } = await step.run(root, cache);
    return { name: step.name, ok, output };
  } catch (error) {
    return { name: step.name, ok: false, output: error instanceof Error ? error.message : String(error) };
  }
}
