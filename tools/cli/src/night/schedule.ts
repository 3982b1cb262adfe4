/** Runs a plan. Time that a task or a stage does not use goes to those after it, and a planned task that does not finish fails the run. */
import { join } from 'node:path';
import { describeError } from '@cluster/core/support';
import type { PlannedStage } from './plan.ts';
import { type Exit, graceMs, type RunOptions } from './process-tree.ts';
import type { Stage, Task } from './task.ts';

export interface NightResult {
  readonly name: string;
  readonly command: string;
  readonly outcome: 'passed' | 'failed' | 'unfinished' | 'skipped';
  /** False for `failed` and `unfinished`. */
  readonly ok: boolean;
  readonly seconds: number;
  readonly progress: string | undefined;
  readonly failures: readonly string[];
  /** An input that exceeded its time limit beside other tasks, but not alone. */
  readonly slowInput?: string;
  /** The shell command that repeats its first failure, or else all of it. */
  readonly repeat: string;
  /** The file with its output. */
  readonly log: string;
}

export interface NightReport {
  readonly ok: boolean;
  readonly commands: readonly NightResult[];
  /** What was not planned, by stage. */
  readonly omitted: Readonly<Record<string, readonly string[]>>;
}

export interface ScheduleOptions {
  /** When the run must have ended, on the clock `nowMs`. */
  readonly endMs: number;
  readonly nowMs: () => number;
  readonly out: string;
  readonly jobs: number;
  readonly signal: AbortSignal;
  readonly run: (args: readonly string[], options: RunOptions) => Promise<Exit>;
  readonly onStage: (name: string, tasks: number, seconds: number) => void;
  readonly onResult: (result: NightResult) => void;
}

/** How many shares a command may take. It hangs only if it also exceeds what a slow machine needs to start it and finish one seed. */
const overrunMax = 3;
const hangSecondsMin = 180;

const notStarted: Exit = { code: null, output: '' };

const secondsOf = (all: readonly { readonly seconds: number }[]): number =>
  all.reduce((sum, { seconds }) => sum + seconds, 0);

/** Runs all stages, even after a failure. A run in which nothing has passed fails too. */
export async function runNight(
  plan: readonly PlannedStage[],
  options: ScheduleOptions,
): Promise<NightReport> {
  const commands: NightResult[] = [];
  const onResult = (result: NightResult): void => {
    commands.push(result);
    options.onResult(result);
  };
  // The reserve is for stopping the last commands.
  const endMs = options.endMs - 2 * graceMs;
  const stages = plan.filter(({ tasks }) => tasks.length > 0);
  for (const [i, planned] of stages.entries()) {
    if (options.signal.aborted) break;
    const seconds = (endMs - options.nowMs()) / 1000 - secondsOf(stages.slice(i + 1));
    options.onStage(planned.stage.name, planned.tasks.length, Math.max(0, Math.round(seconds)));
    await runStage({ ...planned, seconds }, { ...options, endMs, onResult });
  }
  const omitted = plan.filter((one) => one.omitted.length > 0).map((one) => [one.stage.name, one.omitted]);
  const ok = commands.every((one) => one.ok) && commands.some(({ outcome }) => outcome === 'passed');
  return { ok, commands, omitted: Object.fromEntries(omitted) as NightReport['omitted'] };
}

async function runStage({ stage, tasks, seconds }: PlannedStage, options: ScheduleOptions): Promise<void> {
  const { nowMs, signal, onResult } = options;
  const endMs = nowMs() + seconds * 1000;
  const waiting = [...tasks];
  const replays: (() => Promise<void>)[] = [];
  /** When each lane is expected to take its next task. */
  const freeAtMs = Array.from({ length: Math.min(stage.alone ? 1 : options.jobs, tasks.length) }, nowMs);
  const work = async (lane: number): Promise<void> => {
    for (let [task] = waiting; task !== undefined && !signal.aborted; [task] = waiting) {
      freeAtMs[lane] = nowMs();
      const free = freeAtMs.reduce((sum, atMs) => sum + endMs - Math.max(atMs, nowMs()), 0) / 1000;
      const fair = Math.min((endMs - nowMs()) / 1000, (free * task.seconds) / secondsOf(waiting));
      const share = Math.max(task.seconds, fair);
      waiting.shift();
      freeAtMs[lane] = nowMs() + share * 1000;
      const result = await runTask(stage, task, share, options);
      const [slowInput = ''] = result.failures;
      const args = result.failures.length === 1 ? task.replay?.(slowInput) : undefined;
      if (args === undefined) onResult(result);
      else {
        const again = { ...task, name: `${task.name}-alone`, args: () => args };
        replays.push(async () => {
          const replayed = await runTask(stage, again, share, options);
          onResult(replayed.ok ? { ...replayed, slowInput } : replayed);
        });
      }
    }
  };
  await Promise.all(freeAtMs.map((_, lane) => work(lane)));
  for (const replay of replays) await replay();
}

async function runTask(
  stage: Stage,
  task: Task,
  share: number,
  options: ScheduleOptions,
): Promise<NightResult> {
  const { out, run, nowMs, signal, endMs } = options;
  const { name, env = {}, repeat } = task;
  const args = task.args(share);
  const log = join(out, `${stage.name}-${name.replaceAll('/', '-')}.log`);
  const beganMs = nowMs();
  const hangSeconds = Math.max(overrunMax * share, stage.hangSecondsMin ?? hangSecondsMin);
  const timeoutMs = Math.min(endMs - beganMs, hangSeconds * 1000);
  const failures: string[] = [];
  const exit = timeoutMs > 0 ? run(args, { env, log, timeoutMs, signal }) : Promise.resolve(notStarted);
  const { code, output } = await exit.catch((error: unknown) => {
    failures.push(describeError(error));
    return { code: 1, output: '' };
  });
  const found = output.match(stage.failures) ?? [];
  failures.push(...found);
  const outcome = outcomeOf(code, failures.length > 0, stage.skipped?.test(output) === true);
  const variables = Object.entries(env).map(([key, value]) => `${key}=${value}`);
  const whole = [...variables, 'pnpm cluster', ...args.map(quoted)].join(' ');
  return {
    name: `${stage.name} ${name}`,
    command: args.join(' '),
    outcome,
    ok: outcome === 'passed' || outcome === 'skipped',
    seconds: Math.round((nowMs() - beganMs) / 1000),
    progress: stage.progress && output.match(stage.progress)?.at(-1),
    failures,
    repeat: found[0] === undefined || repeat === undefined ? whole : repeat(found[0]),
    log,
  };
}

function outcomeOf(code: number | null, hasFailures: boolean, isSkipped: boolean): NightResult['outcome'] {
  if (hasFailures) return 'failed';
  if (code === null) return 'unfinished';
  if (isSkipped) return 'skipped';
  return code === 0 ? 'passed' : 'failed';
}

const quoted = (arg: string): string =>
  /^[\w,./-]+$/.test(arg) ? arg : `'${arg.replaceAll("'", String.raw`'\''`)}'`;
