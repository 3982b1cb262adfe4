/**
 * Explains a violated invariant: the faults that were injected, then the few steps that decided its subject. It reads only the trace,
 * so it also explains bugs that no checker was written for.
 */
import type { TraceCheckpoint, TraceEvent, TraceStep } from '@cluster/core';
import type { TraceBreak } from '@cluster/core/support';
import { faultsOf } from './faults.ts';
import { ignoredInputs } from './ignored-inputs.ts';
import { type Findings, type StoryLine, stepLine } from './lines.ts';
import {
  explainInstances,
  explainLink,
  explainLock,
  explainMember,
  explainNode,
  explainSlot,
  explainTransaction,
} from './machine-subjects.ts';
import { explainLogIndex, explainRead, explainTerm } from './raft-subjects.ts';

/** The explanation of a violated invariant. */
export interface Story {
  /** The faults before the violation, in order. */
  readonly faults: readonly StoryLine[];
  /** The deciding steps, in causal order. Empty if the invariant names no subject. */
  readonly steps: readonly StoryLine[];
  /** The last inputs from or about the subject that changed no state, latest first: where a message may have been omitted. */
  readonly ignored?: readonly StoryLine[];
  /** The `seq` of every step that concerns the subject, in order. */
  readonly related: readonly number[];
}

/** @param records a simulated trace, ordered by `seq` as `decodeTrace` returns it. */
export function explainViolation(broke: TraceBreak, records: Iterable<TraceEvent>): Story {
  const history: (TraceStep | TraceCheckpoint)[] = [];
  for (const record of records)
    if (record.seq <= broke.seq && (record.kind === 'step' || record.kind === 'checkpoint'))
      history.push(record);
  const steps = history.filter((record) => record.kind === 'step');
  const faults = faultsOf(steps);
  if (broke.subject === undefined) return { faults, steps: [], related: [] };
  const { deciding, related, concerns } = findingsOf(broke, broke.subject, history, steps);
  const ignored = concerns === undefined ? { lines: [], related: [] } : ignoredInputs(concerns, broke, steps);
  const lines = new Map(deciding.flatMap((line) => (line === undefined ? [] : [[line.seq, line] as const])));
  const last = steps.at(-1);
  if (lines.size === 0 && last !== undefined) lines.set(last.seq, stepLine(last));
  const ascending = (a: number, b: number): number => a - b;
  return {
    faults,
    // Steps are numbered as they begin, so a cause always has a lower number than its effect.
    steps: [...lines.values()].toSorted((a, b) => ascending(a.seq, b.seq)),
    ignored: ignored.lines.filter(({ seq }) => !lines.has(seq)),
    related: [...new Set([...related, ...ignored.related, ...lines.keys(), broke.seq])].toSorted(ascending),
  };
}

function findingsOf(
  broke: TraceBreak,
  { kind, id }: NonNullable<TraceBreak['subject']>,
  history: readonly (TraceStep | TraceCheckpoint)[],
  steps: readonly TraceStep[],
): Findings {
  switch (kind) {
    case 'log index':
      return explainLogIndex(Number(id), broke, history);
    case 'term':
      return explainTerm(Number(id), broke, history);
    case 'transaction':
      return explainTransaction(String(id), broke, steps);
    case 'member':
      return explainMember(String(id), broke, steps);
    case 'lock':
      return explainLock(String(id), broke, steps);
    case 'read':
      return explainRead(String(id), broke, history);
    case 'slot':
      return explainSlot(String(id), steps);
    case 'link':
      return explainLink(String(id), steps);
    case 'node':
      return explainNode(String(id), steps);
    default:
      return explainInstances(String(id), steps);
  }
}
