/** When the nodes and their replicas started and ended, by their own traces. */
import type { TraceStep } from '@cluster/core';
import type { Notable } from '@cluster/core/internal';
import { groupOf } from '../groups.ts';
import type { RunLog } from '../run-log.ts';
import type { Cause } from './incident.ts';
import { recordedCause } from './reasons.ts';

/** A node, or its replica if the core belongs to a Raft group, at a step. */
export interface Whereabouts {
  readonly node: string;
  readonly core: string;
  readonly index: number;
}

/** A step in which a node or one of its replicas started or ended. */
interface Boundary {
  readonly index: number;
  /** Undefined for the whole node. */
  readonly group: string | undefined;
  /** Undefined for a start. */
  readonly end?: Cause;
}

/** The steps in which a manager opens its components, one after another. It responds to some messages long before others. */
interface Startup {
  readonly node: string;
  readonly first: number;
  last: number;
}

/** Within one process, the monotonic clock and the wall clock do not move apart by this much between two steps. */
export const clockJumpMsMin = 1000;
/** A replica that opens later than this after its manager is not part of the startup. It may have moved there. */
const replicaOpensWithinMs = 60_000;

/** The states in which a node, or its replica of one group, has stopped answering. */
const endStates = new Set([
  'raft.role failed',
  'swim.agent leaving',
  'swim.agent stopped',
  'manager.lifecycle stopping',
  'manager.lifecycle failed',
]);

const fatalFailures = new Set(['start failed', 'node failed', 'uncaught exception']);

/** When the process of a step began, by the wall clock. */
export const originOf = ({ t, at = t }: TraceStep): number => at - t;

export class Lifetimes {
  readonly #log: RunLog;
  /** By node. */
  readonly #boundaries = new Map<string, Boundary[]>();
  readonly #startups: Startup[] = [];
  /** By node: the startup that is in progress. */
  readonly #starting = new Map<string, Startup>();
  /** By node: when its process began. This shows a restart whose first steps were not kept. */
  readonly #origins = new Map<string, number>();

  constructor(log: RunLog) {
    this.#log = log;
  }

  /** Call it with each step in order, before the first query. */
  add(step: TraceStep, index: number, notable: Notable | null): void {
    const { node, core, input, machines } = step;
    const boundaries = this.#boundaries.get(node) ?? [];
    this.#boundaries.set(node, boundaries);
    if (core !== 'world' && originOf(step) - (this.#origins.get(node) ?? -Infinity) >= clockJumpMsMin) {
      this.#origins.set(node, originOf(step));
      boundaries.push({ index, group: undefined });
      this.#starting.delete(node);
    }
    this.#followStartup(step, index);
    const place = { index, group: groupOf(core) };
    const ends = machines.some(
      ({ machine, from, to }) => from !== to && from !== '' && endStates.has(`${machine} ${to}`),
    );
    if (notable?.kind === 'failure' && (ends || fatalFailures.has(notable.what)))
      boundaries.push({ ...place, end: recordedCause(index, `${node} failed`, notable) });
    else if (ends) boundaries.push({ ...place, end: { kind: 'shutdown', index, text: `${node} shut down` } });
    else if (input.type === 'START') boundaries.push(place);
  }

  #followStartup({ node, machines }: TraceStep, index: number): void {
    const state = machines.findLast(({ machine }) => machine === 'manager.lifecycle')?.to;
    const known = this.#starting.get(node);
    if (known !== undefined) {
      known.last = index;
      if (state !== undefined && state !== 'starting') this.#starting.delete(node);
    } else if (state === 'starting') {
      const startup = { node, first: index, last: index };
      this.#startups.push(startup);
      this.#starting.set(node, startup);
    }
  }

  /** The failure or shutdown after which a node was still down at a step. */
  endOf(where: Whereabouts): Cause | undefined {
    const earlier = this.#boundariesOf(where).filter(({ index }) => index <= where.index);
    const ends = earlier.slice(earlier.findLastIndex(({ end }) => end === undefined) + 1);
    // A node that fails also shuts down.
    return (ends.findLast(({ end }) => end?.kind === 'recorded') ?? ends[0])?.end;
  }

  /** The latest startup of a manager that had begun by a step. */
  lastStartup(node: string, index: number): Readonly<Startup> | undefined {
    return this.#startups.findLast((one) => one.node === node && one.first <= index);
  }

  /** The first step of the startup that a manager was in at a step. */
  startupAt({ node, index }: Whereabouts): number | undefined {
    const startup = this.lastStartup(node, index);
    return startup !== undefined && index <= startup.last ? startup.first : undefined;
  }

  /** The step in which a manager that had just started opened its replica, if that came after this step. */
  lateReplicaAt(where: Whereabouts): number | undefined {
    const { node, core, index } = where;
    const startup = this.lastStartup(node, index);
    if (startup === undefined) return undefined;
    const opened = this.#boundariesOf(where).find((one) => one.index > startup.first && one.group === core);
    const next = this.#startups.find((one) => one.node === node && one.first > index)?.first ?? Infinity;
    if (opened === undefined || opened.end !== undefined || opened.index <= index || opened.index > next)
      return undefined;
    const lateMs = this.#log.timeAt(opened.index) - this.#log.timeAt(startup.last);
    return lateMs <= replicaOpensWithinMs ? opened.index : undefined;
  }

  /** The steps around this one between which a node provably ran, and had finished starting. Undefined if it did not run then. */
  runningAround(where: Whereabouts): { readonly first: number; readonly last: number } | undefined {
    const { node, index } = where;
    const boundaries = this.#boundariesOf(where);
    const start = boundaries.findLast((one) => one.index <= index);
    if (start === undefined || start.end !== undefined) return undefined;
    const started = this.lastStartup(node, index)?.last ?? 0;
    if (started > index) return undefined;
    const next = boundaries.find((one) => one.index > index)?.index;
    return { first: Math.max(start.index, started), last: this.lastStepOf(node, next) };
  }

  nextStart(where: Whereabouts): number | undefined {
    return this.#boundariesOf(where).find((one) => one.index > where.index && one.end === undefined)?.index;
  }

  /** The last step of a node's cores before an index; -1 if there is none. */
  lastStepOf(node: string, before = Infinity): number {
    const { steps, lastOf } = this.#log;
    let at = Math.min(before - 1, lastOf.get(node) ?? -1);
    while (at >= 0 && (steps[at]?.node !== node || steps[at]?.core === 'world')) at--;
    return at;
  }

  #boundariesOf({ node, core }: Whereabouts): readonly Boundary[] {
    return this.#boundaries.get(node)?.filter((one) => (one.group ?? core) === core) ?? [];
  }
}
