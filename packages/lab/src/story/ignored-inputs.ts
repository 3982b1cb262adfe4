/**
 * Finds omissions. A liveness failure often comes from a step that did too little, such as a message that was not sent. No state change
 * points to that step, so the inputs from or about the subject that changed nothing are listed.
 */
import type { TraceStep } from '@cluster/core';
import type { TraceBreak } from '@cluster/core/support';
import { type Concern, type Fields, kindOf, type Relation, type StoryLine } from './lines.ts';

const linesMax = 6;
/** Enough for a field of a message in a packet. */
const depthMax = 4;

/** Whether a value contains a name, also as a part of a key such as `bulk/n2` or `member:n2/timer`. */
export function mentions(value: unknown, name: string, depth = depthMax): boolean {
  if (typeof value === 'string')
    return value.includes(name) && (value === name || value.split(/[/: ]/).includes(name));
  if (typeof value !== 'object' || value === null || depth === 0 || value instanceof Uint8Array) return false;
  return Object.values(value).some((inner) => mentions(inner, name, depth - 1));
}

const changesState = ({ machines, view }: TraceStep): boolean =>
  view !== undefined || machines.some(({ from, to }) => from !== to);

const effectsOf = ({ effects }: TraceStep): readonly Fields[] =>
  effects.filter(({ type }) => type !== 'setTimer' && type !== 'cancelTimer');

interface Ignored {
  readonly step: TraceStep;
  readonly sender: string | undefined;
  readonly relation: Relation;
}

/** @returns the last inputs of each relation to the subject, and the `seq` of the last one of each kind on each node. */
export function ignoredInputs(
  concerns: Concern,
  { nodes }: TraceBreak,
  steps: readonly TraceStep[],
): { readonly lines: readonly StoryLine[]; readonly related: readonly number[] } {
  const nodeOf = new Map(steps.map(({ seq, node }) => [seq, node]));
  const lastByKind = new Map<string, Ignored>();
  for (const step of steps) {
    // The transport records frames only for the trace: they never change its state.
    if (step.core === 'world' || step.input.type.startsWith('FRAME') || changesState(step)) continue;
    const origin = step.cause === null ? undefined : nodeOf.get(step.cause);
    const sender = origin === step.node || origin === '' ? undefined : origin;
    const relation = concerns(step, sender);
    if (relation !== null)
      lastByKind.set(`${step.node} ${step.core} ${kindOf(step)}`, { step, sender, relation });
  }
  const isNamed = ({ step }: Ignored): number => Number(nodes.includes(step.node));
  const ranked = [...lastByKind.values()].toSorted(
    (a, b) => isNamed(b) - isNamed(a) || b.step.seq - a.step.seq,
  );
  // The relations alternate, so that frequent inputs of one do not crowd out the others.
  const placeOf = (one: Ignored): number =>
    ranked.filter(({ relation }) => relation === one.relation).indexOf(one);
  const chosen = ranked
    .map((one) => ({ one, place: placeOf(one) }))
    .toSorted((a, b) => a.place - b.place)
    .slice(0, linesMax)
    .map(({ one }) => one);
  return {
    lines: chosen.toSorted((a, b) => b.step.seq - a.step.seq).map(lineOf),
    related: ranked.map(({ step }) => step.seq),
  };
}

function lineOf({ step, sender }: Ignored): StoryLine {
  const done = new Set(
    effectsOf(step).map((effect) =>
      effect['type'] === 'send' ? `send ${kindOf({ input: effect as TraceStep['input'] })}` : effect['type'],
    ),
  );
  const outcome = done.size === 0 ? 'no effect' : `no state change, only ${[...done].join(', ')}`;
  return {
    seq: step.seq,
    text: `${step.node} handles ${kindOf(step)}${sender === undefined ? '' : ` from ${sender}`}: ${outcome}.`,
  };
}
