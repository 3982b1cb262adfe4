/** The explanation of the current run's violation. */
import { computed } from '@preact/signals';
import type { TraceStep } from '@cluster/core';
import { explainViolation, stepLine, type Story } from '@cluster/lab/internal';
import { dependOn } from './depend-on.ts';
import type { RunLog } from './run/run-log.ts';
import { stepsOfBreak } from './run/written.ts';
import { growth, run } from './state.ts';

function explain(log: RunLog): Story | null {
  const { broke, steps } = log;
  // A long trace is shown while it loads.
  if (broke === undefined || (steps.at(-1)?.seq ?? 0) < broke.seq) return null;
  const story = explainViolation(
    broke,
    [...steps, ...[...log.begins.values()].flat()].toSorted((a, b) => a.seq - b.seq),
  );
  if (broke.subject !== undefined) return story;
  const guessed = stepsOfBreak(log).map((index) => steps[index] as TraceStep);
  return { ...story, steps: guessed.filter(({ core }) => core !== 'world').map((step) => stepLine(step)) };
}

const stories = new WeakMap<RunLog, Story | null>();

export const story = computed<Story | null>(() => {
  dependOn(growth);
  const log = run.value?.log;
  if (log === undefined) return null;
  stories.set(log, stories.get(log) ?? explain(log));
  return stories.get(log) ?? null;
});
