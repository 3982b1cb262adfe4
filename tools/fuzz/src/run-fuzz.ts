/**
 * Feeds hostile inputs to targets. Every input is made from (seed, target, number) alone, and a target's state from those before it,
 * so that a run with the same seed meets the same failure at the same input.
 */
import { Prng } from '@cluster/core';
import { describeError } from '@cluster/core/support';
import type { FuzzTarget } from './target.ts';
import { WatchDog } from './watch-dog.ts';

export interface FuzzOptions {
  /** Per target. */
  readonly inputs: number;
  readonly seed: number;
  /** After this time, a target gets no further input. Default: no limit. */
  readonly targetMsMax?: number;
  /** One input may take this long; the process ends when it takes longer. Default 10,000 ms. */
  readonly inputMsMax?: number;
  /** Memory of the process beyond which the run fails. Default 1,024 MB. */
  readonly memoryMbMax?: number;
  /** Failures after which a target is abandoned. Default: 10. */
  readonly failuresMax?: number;
  readonly progress?: (target: string, inputs: number) => void;
  /** Called immediately, because the run may be stopped before its report. */
  readonly onFailure?: (failure: FuzzFailure) => void;
}

export interface FuzzFailure {
  readonly target: string;
  readonly input: number;
  readonly problem: string;
}

export interface FuzzReport {
  readonly inputs: number;
  readonly rejected: number;
  readonly crashes: number;
  readonly peakMemoryMb: number;
  readonly seed: number;
  readonly failures: readonly FuzzFailure[];
  readonly targets: readonly FuzzRow[];
}

export interface FuzzRow {
  readonly name: string;
  readonly inputs: number;
  readonly rejected: number;
  /** What was reached and how often, where the target counts it. */
  readonly reached?: Readonly<Record<string, number>>;
}

const lookEvery = 1024;
// Fewer inputs may miss something by chance.
const reachesAllFrom = 100_000;
const megabyte = 1024 * 1024;

export async function runFuzz(targets: readonly FuzzTarget[], options: FuzzOptions): Promise<FuzzReport> {
  const { inputs, seed, inputMsMax = 10_000, memoryMbMax = 1024, failuresMax = 10, progress } = options;
  const failures: FuzzFailure[] = [];
  const rows: {
    name: string;
    inputs: number;
    rejected: number;
    reached?: Readonly<Record<string, number>>;
  }[] = [];
  let peakMemoryMb = 0;
  const dog = new WatchDog(inputMsMax, seed);
  try {
    for (const target of targets) {
      const row: (typeof rows)[number] = { name: target.name, inputs: 0, rejected: 0 };
      rows.push(row);
      dog.watch(target.name);
      const endMs = performance.now() + (options.targetMsMax ?? Infinity);
      let subject = await target.make(seed);
      const failedBefore = failures.length;
      const fail = (problem: string): void => {
        const failure = { target: target.name, input: row.inputs, problem };
        failures.push(failure);
        options.onFailure?.(failure);
      };
      while (row.inputs < inputs && failures.length - failedBefore < failuresMax) {
        if (row.inputs > 0 && performance.now() >= endMs) break;
        dog.begin(row.inputs);
        try {
          const verdict = subject.feed(Prng.fromSeed(seed, `${target.name}/${row.inputs}`));
          if ((typeof verdict === 'string' ? verdict : await verdict) === 'rejected') row.rejected++;
        } catch (error) {
          fail(describeError(error));
          // Its state after the failure is of no further use.
          await subject.close?.();
          subject = await target.make(seed);
        }
        row.inputs++;
        if (row.inputs % lookEvery !== 0 && row.inputs !== inputs) continue;
        // Off-heap memory, e.g. of a closed database, is released between event loop turns.
        await new Promise((resolve) => void setImmediate(resolve));
        const memoryMb = Math.ceil(process.memoryUsage.rss() / megabyte);
        peakMemoryMb = Math.max(peakMemoryMb, memoryMb);
        if (memoryMb > memoryMbMax) {
          fail(`the process uses ${memoryMb} MB; the limit is ${memoryMbMax} MB`);
          break;
        }
        progress?.(target.name, row.inputs);
      }
      dog.rest();
      const reached = subject.reached?.();
      await subject.close?.();
      if (reached === undefined) continue;
      row.reached = reached;
      for (const what of row.inputs >= reachesAllFrom ? (target.mustReach ?? []) : [])
        if ((reached[what] ?? 0) === 0) fail(`nothing reached ${what}`);
    }
  } finally {
    dog.stop();
  }
  const sum = (key: 'inputs' | 'rejected'): number => rows.reduce((total, row) => total + row[key], 0);
  return {
    inputs: sum('inputs'),
    rejected: sum('rejected'),
    crashes: failures.length,
    peakMemoryMb,
    seed,
    failures,
    targets: rows,
  };
}
