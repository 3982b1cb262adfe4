/** Divides a time budget among stages, and a stage's share among its tasks. Time that one does not use goes to those after it. */
import { join } from 'node:path';
import { describeError } from '@cluster/core';
import { type Exit, graceMs, type RunOptions } from './process-tree.ts';
import type { Stage, Task } from './task.ts';

export interface NightResult {
  readonly name: string;
  readonly command: string;
  readonly outcome: 'passed' | 'failed' | 'unfinished' | 'skipped';
  /** False only for `failed`. */
  readonly ok: boolean;
  readonly seconds: number;
  readonly progress: string | undefined;
  readonly failures: readonly string[];
  /** The shell command that repeats its first failure, or else all of it. */
  readonly repeat: string;
  /** The file with its output. */
  readonly log: string;
}

export interface NightReport {
  readonly ok: boolean;
  readonly commands: readonly NightResult[];
  /** What was not started, by stage. */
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
  readonly onStage: (name: string, seconds: number) => void;
  readonly onResult: (result: NightResult) => void;
}

/** How many shares a command may take. It hangs only if it also exceeds what a slow machine needs to start it and finish one seed. */
const overrunMax = 3;
const hangSecondsMin = 180;

const weightOf = (all: readonly { readonly weight?: number }[]): number =>
  all.reduce((sum, { weight = 1 }) => sum + weight, 0);

/** Runs all stages, even after a failure. */
export async function runNight(stages: readonly Stage[], options: ScheduleOptions): Promise<NightReport> {
  const commands: NightResult[] = [];
  const omitted: Record<string, readonly string[]> = {};
  const onResult = (result: NightResult): void => {
    commands.push(result);
    options.onResult(result);
  };
  for (const [i, stage] of stages.entries()) {
    // The reserve is for stopping the last commands.
    const leftMs = Math.max(0, options.endMs - 2 * graceMs - options.nowMs());
    const seconds = (leftMs * stage.weight) / weightOf(stages.slice(i)) / 1000;
    if (!options.signal.aborted) options.onStage(stage.name, Math.round(seconds));
    const left = await runStage(stage, seconds, { ...options, onResult });
    const names = [...left.map(({ name }) => name), ...(stage.omits?.(seconds) ?? [])];
    if (names.length > 0) omitted[stage.name] = names;
  }
  return { ok: commands.every(({ ok }) => ok), commands, omitted };
}

/** @returns the tasks that were not started. */
async function runStage(stage: Stage, seconds: number, options: ScheduleOptions): Promise<readonly Task[]> {
  const { nowMs, signal, onResult } = options;
  const endMs = nowMs() + seconds * 1000;
  const waiting = [...stage.tasks(seconds)];
  const lanes = Math.min(stage.alone ? 1 : options.jobs, waiting.length);
  /** When each lane is expected to take its next task. */
  const freeAtMs = Array.from({ length: lanes }, nowMs);
  const work = async (lane: number): Promise<void> => {
    for (let isFirst = true; !signal.aborted; isFirst = false) {
      const [task] = waiting;
      const left = (endMs - nowMs()) / 1000;
      if (task === undefined || left < (isFirst ? 1 : stage.secondsMin)) return;
      freeAtMs[lane] = nowMs();
      const free = freeAtMs.reduce((sum, atMs) => sum + endMs - Math.max(atMs, nowMs()), 0) / 1000;
      const share = Math.min(left, Math.max(stage.secondsMin, (free * weightOf([task])) / weightOf(waiting)));
      waiting.shift();
      freeAtMs[lane] = nowMs() + share * 1000;
      // A stopped command gives no verdict, so it may overrun its share, but not take all from the others.
      const timeout = Math.min(left, Math.max(overrunMax * share, seconds / 2));
      onResult(await runTask(stage, task, share, timeout * 1000, options));
    }
  };
  await Promise.all(freeAtMs.map((_, lane) => work(lane)));
  return waiting;
}

async function runTask(
  stage: Stage,
  task: Task,
  share: number,
  timeoutMs: number,
  { out, run, nowMs, signal }: ScheduleOptions,
): Promise<NightResult> {
  const { name, env = {}, repeat } = task;
  const args = task.args(share);
  const log = join(out, `${stage.name}-${name.replaceAll('/', '-')}.log`);
  const beganMs = nowMs();
  const failures: string[] = [];
  const { code, output } = await run(args, { env, log, timeoutMs, signal }).catch((error: unknown) => {
    failures.push(describeError(error));
    return { code: 1, output: '' };
  });
  const found = output.match(stage.failures) ?? [];
  failures.push(...found);
  const isOverdue = timeoutMs >= Math.max(overrunMax * share, hangSecondsMin) * 1000;
  if (stage.isSelfLimiting === true && code === null && isOverdue && !signal.aborted)
    failures.push(
      `It hangs: its share was ${Math.round(share)} s, and it was stopped after ${Math.round(timeoutMs / 1000)} s.`,
    );
  const outcome = outcomeOf(code, failures.length > 0, stage.skipped?.test(output) === true);
  const variables = Object.entries(env).map(([key, value]) => `${key}=${value}`);
  const whole = [...variables, 'pnpm cluster', ...args.map(quoted)].join(' ');
  return {
    name: `${stage.name} ${name}`,
    command: args.join(' '),
    outcome,
    ok: outcome !== 'failed',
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
