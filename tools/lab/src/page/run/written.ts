/** Finds the steps that wrote a value, and those that an invariant violation refers to. */
import type { TraceStep } from '@cluster/core';
import type { MachineDefinition } from '@cluster/core/internal';
import type { RunLog } from './run-log.ts';
import { activePaths } from './why-not.ts';
import { brief, spaced } from './labels.ts';

/** The location of a value: in the view of a core, or in the context of one of its machines. */
export interface ValuePlace {
  readonly node: string;
  /** Undefined: whichever core of the node has such a value. */
  readonly core?: string | undefined;
  /** Undefined: the view. */
  readonly machine?: { readonly machine: string; readonly instance: string } | undefined;
  /** The name of the value; for a state of the machine its path after a `#`. */
  readonly key: string;
}

function writes(
  { machines, view }: TraceStep,
  { machine, key }: ValuePlace,
  definition?: MachineDefinition,
): boolean {
  // Nodes without a view show the states of their machines.
  if (machine === undefined)
    return (
      (view !== undefined && Object.hasOwn(view, key)) ||
      machines.some(({ instance, from, to }) => instance === key && from !== to)
    );
  return machines
    .filter((one) => one.machine === machine.machine && one.instance === machine.instance)
    .some(({ context, from, to }) =>
      key.startsWith('#')
        ? activePaths(to, definition).has(key.slice(1)) && !activePaths(from, definition).has(key.slice(1))
        : Object.hasOwn(context, key),
    );
}

/** The last step up to `until` that wrote a value, or with which its core began to have it; -1: none in the trace. */
export function writerOf(log: RunLog, until: number, place: ValuePlace): number {
  const { node, core, machine, key } = place;
  const definition = machine && log.definitionAt(node, machine.machine, until);
  for (let index = until; index >= 0; index--) {
    const step = log.steps[index] as TraceStep;
    const isHere = step.node === node && (core === undefined || step.core === core);
    if (isHere && writes(step, place, definition)) return index;
    const begins = log.begins
      .get(index)
      ?.some(
        (one) =>
          one.node === node &&
          (core === undefined || one.core === core) &&
          Object.hasOwn(one.view ?? {}, key),
      );
    if (begins === true && machine === undefined) return index;
  }
  return -1;
}

/** The causes of a step, the nearest first. */
export function originsOf(log: RunLog, index: number): readonly number[] {
  const origins: number[] = [];
  for (let at = log.causeOf(index); at !== -1 && !origins.includes(at); at = log.causeOf(at))
    origins.push(at);
  return origins;
}

const linkedMax = 8;

/**
 * Guesses the deciding steps of a violation that names no subject. Its text mentions nodes, values and machine instances: for
 * each of them, this is the last step that wrote it.
 */
export function stepsOfBreak(log: RunLog): readonly number[] {
  const { broke } = log;
  if (broke === undefined) return [];
  const { says, nodes } = broke;
  const words = new Set(says.split(/[^\w.#-]+/).map((word) => word.replace(/\.$/, '')));
  const isNamed = (text: string): boolean => {
    const parts = text.split(/[ /]/);
    return (
      parts.every((part) => words.has(part)) || parts.some((part) => part.length > 12 && words.has(part))
    );
  };
  /** `committing` is the state in which something is committed. */
  const isStateNamed = (state: string): boolean =>
    [...words].some((word) => word.length > 5 && word.slice(0, 5) === state.slice(0, 5));
  // `n4: vote n3 was durable` is about n4 only.
  const about = nodes.slice(0, says.includes(`${nodes[0]}: `) ? 1 : nodes.length);
  const found = new Set<string>();
  const linked = new Set<number>();
  for (let index = log.indexOf(broke.seq); index >= 0 && linked.size < linkedMax; index--) {
    const { node, core, input, machines, view = {} } = log.steps[index] as TraceStep;
    const link = (of: string, what: string): void => {
      if (!found.has(`${of} ${what}`)) linked.add(index);
      found.add(`${of} ${what}`);
    };
    if (core === 'world') {
      // Every node starts once.
      const isNews = (input as { readonly incarnation?: number }).incarnation !== 1;
      if (isNews && about.includes(node)) link(node, input.type);
    } else if (about.length === 0 || about.includes(node)) {
      for (const [key, value] of Object.entries(view))
        if (isNamed(key) || says.includes(`${spaced(key)} ${brief(value)}`)) link(node, key);
      for (const { instance, from, to } of machines)
        if (from !== to && instance !== node && isNamed(instance))
          link(node, isStateNamed(to) ? `${instance} ${to}` : instance);
    }
  }
  const last = log.indexOf(broke.seq);
  // A sentence about bytes or calls names nothing that a core shows. Then it is what led to the last step.
  const steps = linked.size > 1 ? linked : [...originsOf(log, last).slice(0, linkedMax - 1), last];
  return [...steps].toSorted((a, b) => a - b);
}
