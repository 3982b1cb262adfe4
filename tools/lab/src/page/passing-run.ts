/**
 * Finds the nearest run in which a violated invariant holds: the same run with one fault fewer, or without one message.
 *
 * Runs differ in which messages arrive. So the search replays the run without each message that the affected nodes received, latest
 * first. The first one without which the invariant holds is the turning point: no later message made a difference, and both runs are
 * identical up to it. If no single message is the cause, a fault is: one of the script, or of the seed.
 */
import { batch, signal } from '@preact/signals';
import { attempt } from './attempts.ts';
import { OpenRun } from './run/open-run.ts';
import type { RunLog, Sent } from './run/run-log.ts';
import { milliseconds, spaced } from './run/labels.ts';
import { titleOf } from './run/titles.ts';
import { isSame, missingFault, type Variation, variationsOf } from './run/variations.ts';
import { openWhole } from './simulator.ts';
import { beside, isPlaying, notice, refuse, run, runs, seek } from './state.ts';

/** How many other runs the search has tried; null while there is no search. */
export const search = signal<number | null>(null);

let isStopped = false;

export function stopSearch(): void {
  isStopped = true;
}

export async function searchPassingRun(): Promise<void> {
  const { value } = run;
  const spec = value?.spec ?? null;
  const broke = value?.log.broke;
  if (value === null || spec === null || broke === undefined || search.value !== null) return;
  isStopped = false;
  search.value = 0;
  try {
    const simulated = value.live ?? (await openWhole(spec));
    if (value.live === null) {
      simulated.advance({ untilMs: broke.t });
      value.assertRepeated(simulated.records);
    }
    for await (const [other, end] of attempt(variationsOf(value.log, simulated, broke))) {
      if (isStopped || run.value !== value) return;
      if (end.error !== null) throw new Error(end.error);
      search.value++;
      if (!isSame(end.broke, broke)) return await show(value, other, search.value - 1);
    }
    const text = `The run also fails without each of these ${search.value} messages and faults: no single one is the cause.`;
    notice.value = { text, isBad: false };
  } catch (error) {
    refuse(error);
  } finally {
    search.value = null;
  }
}

/** Shows both runs side by side, and says what they differ in. */
async function show(broken: OpenRun, { spec, untilMs, dropped }: Variation, before: number): Promise<void> {
  const live = await openWhole(spec);
  const trial = new OpenRun('', live);
  trial.advance(untilMs);
  const { log } = broken;
  const fault = dropped === null ? missingFault(log, trial.log) : -1;
  const name =
    dropped === null
      ? fault === -1
        ? 'one fault'
        : titleOf(log, fault)
      : `${spaced(dropped.about)} from ${dropped.from} to ${dropped.to}`;
  const passing = new OpenRun(`without ${name}`, live, { from: broken, after: -1 });
  batch(() => {
    runs.value = [...runs.value, passing];
    beside.value = { broken, passing };
    isPlaying.value = false;
    const later = before === 0 ? '' : ` The ${before} messages after it made no difference.`;
    const { broke } = passing.log;
    const result =
      broke === undefined
        ? 'the run would have passed'
        : `the run would have failed later, at ${milliseconds(broke.t)}`;
    if (fault !== -1) seek(fault);
    const which =
      fault === -1
        ? 'With one fault fewer'
        : `Without this fault, ${name} at ${milliseconds(log.timeAt(fault))}`;
    const text =
      dropped === null
        ? `No single message is the cause. ${which}, ${result}.`
        : `Without this message, ${name} at ${milliseconds(arrive(log, dropped))}, ${result}.${later}`;
    notice.value = { text, isBad: false };
  });
}

/** Goes to the step with which the message arrived. @returns when it did. */
function arrive(log: RunLog, sent: Sent): number {
  const { at = sent.sentAt, step = -1 } = sent.fates.find(({ fate }) => fate === 'delivered') ?? {};
  // Not every step names its message. Then it is the next one of the receiver.
  const next = log.steps.findIndex(({ node }, one) => node === sent.to && log.timeAt(one) >= at);
  // A node without a core takes no step.
  seek(step !== -1 ? step : next !== -1 ? next : log.indexAt(at));
  return at;
}
