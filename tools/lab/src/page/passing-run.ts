/**
 * Finds the nearest run in which a violated invariant holds: the same run with one fault fewer, or without one message.
 *
 * Runs differ in which messages arrive. So the search replays the run without each message that the affected nodes received, latest
 * first. The first one without which the invariant holds is the turning point: no later message made a difference, and both runs are
 * identical up to it. If no single message is the cause, a fault is.
 */
import { batch, signal } from '@preact/signals';
import type { TraceBreak } from '@cluster/core/support';
import type { Choice, LabSpec } from '@cluster/worlds/lab';
import { type Attempt, attempt } from './attempts.ts';
import { OpenRun } from './run/open-run.ts';
import type { RunLog, Sent } from './run/run-log.ts';
import { milliseconds, spaced } from './run/labels.ts';
import { openWhole } from './simulator.ts';
import { beside, notice, refuse, run, runs, seek } from './state.ts';

/** How many other runs the search has tried; null while there is no search. */
export const search = signal<number | null>(null);

/** How long a replayed run must continue without a failure past the time at which the original run failed. */
const graceMs = 300;
const triedMax = 300;

let isStopped = false;

export function stopSearch(): void {
  isStopped = true;
}

interface Other extends Attempt {
  /** What the run omits. */
  readonly without: Sent | number;
}

export async function searchPassingRun(): Promise<void> {
  const { value } = run;
  const spec = value?.spec ?? null;
  const broke = value?.log.broke;
  if (value === null || spec === null || broke === undefined || search.value !== null) return;
  isStopped = false;
  search.value = 0;
  try {
    if (value.live === null) {
      const again = await openWhole(spec);
      again.advance({ untilMs: broke.t });
      value.assertRepeated(again.records);
    }
    for await (const [other, end] of attempt(others(value.log, spec, broke.t + graceMs))) {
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

/**
 * Whether the same invariant is violated at the same nodes. Other nodes do not count: otherwise a bug that shows in every run would
 * have no turning point. The message is ignored too: it may name a time or a transaction that a changed run numbers differently.
 */
const isSame = (now: TraceBreak | null, before: TraceBreak): boolean =>
  now?.invariant === before.invariant && String(now.nodes) === String(before.nodes);

function* others(log: RunLog, spec: LabSpec, untilMs: number): Generator<Other> {
  let tried = 0;
  for (const sent of concerned(log)) {
    if (++tried > triedMax) break;
    const after = log.steps[log.indexAt(sent.sentAt)]?.seq ?? 0;
    yield {
      spec: withChoice(spec, { type: 'message', id: sent.id, do: 'drop', after }),
      untilMs,
      without: sent,
    };
  }
  const faults = Array.isArray(spec.faults) ? (spec.faults as readonly number[]) : [];
  for (const fault of faults.toReversed())
    yield { spec: { ...spec, faults: faults.filter((one) => one !== fault) }, untilMs, without: fault };
}

/** The same run with one choice more, which comes in its place among the others. */
export function withChoice(spec: LabSpec, choice: Choice): LabSpec {
  const { script = [] } = spec;
  const later = script.findIndex(({ after }) => after > choice.after);
  return { ...spec, script: script.toSpliced(later === -1 ? script.length : later, 0, choice) };
}

/** Delivered messages of the nodes that the broken invariant names, the latest first. */
function* concerned(log: RunLog): Generator<Sent> {
  const { broke } = log;
  if (broke === undefined) return;
  for (const sent of log.messages.toReversed()) {
    const isTheirs = broke.nodes.length === 0 || broke.nodes.includes(sent.to);
    const isDelivered = sent.fates.some(({ fate, at }) => fate === 'delivered' && at <= broke.t);
    // Messages of streams are left out: a stream would send a dropped one again.
    if (isTheirs && isDelivered && sent.id > 0 && sent.via !== 'stream') yield sent;
  }
}

/** Shows both runs side by side, and says what they differ in. */
async function show(broken: OpenRun, { spec, untilMs, without }: Other, before: number): Promise<void> {
  const isMessage = typeof without === 'object';
  const name = isMessage ? `${spaced(without.about)} from ${without.from} to ${without.to}` : 'one fault';
  const passing = new OpenRun(`without ${name}`, await openWhole(spec), { from: broken, after: -1 });
  passing.advance(untilMs);
  batch(() => {
    runs.value = [...runs.value, passing];
    beside.value = { broken, passing };
    const later = before === 0 ? '' : ` The ${before} messages after it made no difference.`;
    const { broke } = passing.log;
    const result =
      broke === undefined
        ? 'the run would have passed'
        : `the run would have failed later, at ${milliseconds(broke.t)}`;
    const text = isMessage
      ? `Without this message, ${name} at ${milliseconds(arrive(broken.log, without))}, ${result}.${later}`
      : `No single message is the cause. With one fault fewer, ${result}.`;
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
