/** The variations of a failing run that the search for its turning point tries, each without one message or one fault. */
import type { TraceBreak } from '@cluster/core/support';
import type { Fault } from '@cluster/sim';
import type { Choice, LabSpec, WatchedRun } from '@cluster/worlds/lab';
import { firstDifference } from './difference.ts';
import type { RunLog, Sent } from './run-log.ts';

export interface Variation {
  readonly spec: LabSpec;
  readonly untilMs: number;
  /** The message that it drops; null: it lacks a fault. */
  readonly dropped: Sent | null;
}

/** How long a replayed run must continue without a failure past the time at which the original run failed. */
const graceMs = 300;
/**
 * The most that a run without a scripted fault continues beyond that. It differs from an early step on, so the same failure may
 * come much later by chance.
 */
const scriptGraceMsMax = 10_000;
const messagesMax = 300;

/**
 * First without each message, then without each fault, the latest first.
 * @param run the simulation of the log, up to its violation.
 */
export function* variationsOf(log: RunLog, run: WatchedRun, broke: TraceBreak): Generator<Variation> {
  const { spec, selection: { kept = [], numbers = [] } = {} } = run;
  const untilMs = broke.t + graceMs;
  for (const sent of concerned(log, broke).take(messagesMax)) {
    const after = log.steps[log.indexAt(sent.sentAt)]?.seq ?? 0;
    yield {
      spec: withChoice(spec, { type: 'message', id: sent.id, do: 'drop', after }),
      untilMs,
      dropped: sent,
    };
  }
  const { script = [] } = spec;
  const laterMs = untilMs + Math.min(broke.t, scriptGraceMsMax);
  for (const [at, choice] of [...script.entries()].toReversed())
    if (choice.after <= broke.seq && isFault(choice))
      yield { spec: { ...spec, script: script.toSpliced(at, 1) }, untilMs: laterMs, dropped: null };
  for (const [at, fault] of [...kept.entries()].toSorted(([, a], [, b]) => b.atMs - a.atMs))
    if (fault.atMs <= broke.t && isFault(fault))
      yield { spec: { ...spec, faults: numbers.toSpliced(at, 1) }, untilMs, dropped: null };
}

/** Without the end of a fault, a run has more of the fault and not less. */
function isFault(choice: Choice | Fault): boolean {
  if (choice.type === 'slow') return choice.meanMs > 0;
  if (choice.type === 'starve') return choice.stallMs > 0;
  if (choice.type === 'diskFull') return choice.full;
  if (choice.type === 'diskFailing') return choice.rate > 0;
  if (choice.type === 'block') return choice.blocked;
  if (choice.type === 'drift') return choice.rate !== 1;
  if ('options' in choice) return Object.keys(choice.options).length > 0;
  return !['restart', 'resume', 'mend', 'heal', 'calm', 'chance', 'copyDisk'].includes(choice.type);
}

/**
 * Whether the same invariant is violated at the same nodes. Other nodes do not count: otherwise a bug that shows in every run would
 * have no turning point. The message is ignored too: it may name a time or a transaction that a changed run numbers differently.
 */
export const isSame = (now: TraceBreak | null, before: TraceBreak): boolean =>
  now?.invariant === before.invariant && String(now.nodes) === String(before.nodes);

/** The same run with one choice more, which comes in its place among the others. */
export function withChoice(spec: LabSpec, choice: Choice): LabSpec {
  const { script = [] } = spec;
  const later = script.findIndex(({ after }) => after > choice.after);
  return { ...spec, script: script.toSpliced(later === -1 ? script.length : later, 0, choice) };
}

/** The step of the fault that one run has and the other lacks; -1 if it is none. Both are the same up to it. */
export function missingFault(broken: RunLog, passing: RunLog): number {
  const from = firstDifference(broken, passing);
  return (
    broken.happenings.find((at) => at >= from && broken.steps[at]?.input.type.startsWith('FAULT_')) ?? -1
  );
}

/** Delivered messages of the nodes that the broken invariant names, the latest first. */
function* concerned(log: RunLog, broke: TraceBreak): Generator<Sent> {
  for (const sent of log.messages.toReversed()) {
    const isTheirs = broke.nodes.length === 0 || broke.nodes.includes(sent.to);
    const isDelivered = sent.fates.some(({ fate, at }) => fate === 'delivered' && at <= broke.t);
    // Messages of streams are left out: a stream would send a dropped one again.
    if (isTheirs && isDelivered && sent.id > 0 && sent.via !== 'stream') yield sent;
  }
}
