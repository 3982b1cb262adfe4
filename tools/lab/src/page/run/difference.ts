/** Compares two runs that begin alike, step by step from the first one in which they differ. */
import type { TraceStep } from '@cluster/core';
import type { RunLog } from './run-log.ts';
import { changesOf } from './labels.ts';
import { titleOf } from './titles.ts';

/** Steps of both runs that are the same, or a step that only one of them has; the other is -1. */
export type Pair = readonly [left: number, right: number];

const comparedMax = 400;

const keyOf = (log: RunLog, at: number): string => {
  const step = log.steps[at] as TraceStep;
  return [step.node, titleOf(log, at), ...changesOf(step)].join('\n');
};

/** The first step in which the runs differ. */
export function firstDifference(left: RunLog, right: RunLog): number {
  const length = Math.min(left.length, right.length);
  let at = 0;
  while (at < length && left.timeAt(at) === right.timeAt(at) && keyOf(left, at) === keyOf(right, at)) at++;
  return at;
}

/**
 * The steps from there on which differ, and those of both that change something.
 *
 * @param nodes whose steps matter; none: of all.
 */
export function differencesOf(left: RunLog, right: RunLog, nodes: readonly string[]): readonly Pair[] {
  const from = firstDifference(left, right);
  const stepsOf = (log: RunLog): readonly Keyed[] => {
    const steps: Keyed[] = [];
    for (let at = from; at < log.length && steps.length < comparedMax; at++) {
      const { core, node } = log.steps[at] as TraceStep;
      if (nodes.length === 0 || core === 'world' || nodes.includes(node))
        steps.push({ at, ms: log.timeAt(at), key: keyOf(log, at) });
    }
    return steps;
  };
  return align(stepsOf(left), stepsOf(right)).filter(
    ([a, b]) => a === -1 || b === -1 || changesOf(left.steps[a] as TraceStep).length > 0,
  );
}

interface Keyed {
  readonly at: number;
  readonly ms: number;
  readonly key: string;
}

/** The longest common sequence of steps, and between them those that only one of the runs has. */
function align(left: readonly Keyed[], right: readonly Keyed[]): readonly Pair[] {
  const common = Array.from({ length: left.length + 1 }, () => new Uint16Array(right.length + 1));
  const commonAt = (i: number, j: number): number => common[i]?.[j] ?? 0;
  for (let i = left.length - 1; i >= 0; i--)
    for (let j = right.length - 1; j >= 0; j--)
      (common[i] as Uint16Array)[j] =
        left[i]?.key === right[j]?.key
          ? commonAt(i + 1, j + 1) + 1
          : Math.max(commonAt(i + 1, j), commonAt(i, j + 1));
  const pairs: Pair[] = [];
  for (let [i, j] = [0, 0]; i < left.length || j < right.length;) {
    const [a, b] = [left[i], right[j]];
    if (a !== undefined && a.key === b?.key) {
      pairs.push([a.at, b.at]);
      i++;
      j++;
      continue;
    }
    const gain = commonAt(i + 1, j) - commonAt(i, j + 1);
    // Where either would do, the earlier one comes first.
    const isLeft = a !== undefined && (b === undefined || gain > 0 || (gain === 0 && a.ms <= b.ms));
    if (isLeft) {
      pairs.push([a.at, -1]);
      i++;
    } else {
      pairs.push([-1, b?.at ?? -1]);
      j++;
    }
  }
  return pairs;
}
