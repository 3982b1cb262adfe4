/**
 * Computes the state of every node after a step. Steps can only be applied forwards. To go back, the state is computed
 * again from the nearest earlier snapshot. So a step looks the same however the reader got there.
 */
import type { TraceStep } from '@cluster/core';
import type { MachineStep } from '@cluster/core/support';
import { type Missed, missedBy } from './gaps.ts';
import type { Groups } from './groups.ts';
import type { RunLog } from './run-log.ts';
import type { Silence } from './silences.ts';

export interface MachineNow {
  readonly core: string;
  readonly machine: string;
  readonly instance: string;
  readonly state: string;
  readonly context: Readonly<Record<string, unknown>>;
}

export interface TimerNow {
  readonly core: string;
  readonly timer: string;
  /** In the time that all nodes share. */
  readonly setAt: number;
  readonly dueAt: number;
}

export interface NodeNow {
  readonly isUp: boolean;
  readonly isPaused: boolean;
  /** By core: the wall-clock time since which the run has no data of it. Its state is as old. */
  readonly silentSince: ReadonlyMap<string, number>;
  /** By core: the wall-clock time until which its steps are missing. Only what rare transitions change is up to date. */
  readonly missingUntil: ReadonlyMap<string, number>;
  /** The views of its cores, by core. */
  readonly views: ReadonlyMap<string, Readonly<Record<string, unknown>>>;
  readonly machines: ReadonlyMap<string, MachineNow>;
  readonly timers: ReadonlyMap<string, TimerNow>;
}

export interface Moment {
  readonly nodes: ReadonlyMap<string, NodeNow>;
  readonly sides: readonly (readonly string[])[];
  /** Directions that are cut, as `from>to`. */
  readonly cuts: ReadonlySet<string>;
}

const unknownNode: NodeNow = {
  isUp: true,
  isPaused: false,
  silentSince: new Map(),
  missingUntil: new Map(),
  views: new Map(),
  machines: new Map(),
  timers: new Map(),
};

const beginning: Moment = { nodes: new Map(), sides: [], cuts: new Set() };

export const machineKey = (core: string, machine: string, instance: string): string =>
  `${core}\n${machine}\n${instance}`;

const stepsPerSnapshot = 128;

export class Moments {
  readonly #log: RunLog;
  /** The states after the steps 0, 128, 256 and so on, as far as they have been computed. */
  readonly #snapshots: Moment[] = [];
  #latest: { readonly index: number; readonly moment: Moment } = { index: -1, moment: beginning };

  constructor(log: RunLog) {
    this.#log = log;
  }

  /** The state after a step. @param index of the step; -1: before the first. */
  after(index: number): Moment {
    if (index < 0) return beginning;
    if (index === this.#latest.index) return this.#latest.moment;
    const nearest = Math.min(Math.floor(index / stepsPerSnapshot), this.#snapshots.length - 1);
    let [from, moment] =
      nearest < 0 ? [-1, beginning] : [nearest * stepsPerSnapshot, this.#snapshots[nearest] as Moment];
    if (this.#latest.index > from && this.#latest.index < index) {
      from = this.#latest.index;
      moment = this.#latest.moment;
    }
    // Copied once, and not for every step, because there may be many nodes.
    let nodes = new Map(moment.nodes);
    for (let at = from + 1; at <= index; at++) {
      moment = this.#apply(moment, nodes, at);
      if (at !== this.#snapshots.length * stepsPerSnapshot) continue;
      this.#snapshots.push({ ...moment, nodes });
      nodes = new Map(nodes);
    }
    moment = { ...moment, nodes };
    this.#latest = { index, moment };
    return moment;
  }

  /** Applies a step to the nodes. @returns the state of the network after it. */
  #apply(moment: Moment, nodes: Map<string, NodeNow>, index: number): Moment {
    const step = this.#log.steps[index] as TraceStep;
    const change = (name: string, by: (node: NodeNow) => NodeNow): void =>
      void nodes.set(name, by(nodes.get(name) ?? unknownNode));
    const applyCheckpoints = (after: number): void => {
      for (const { node: name, core, begins, view = {} } of this.#log.begins.get(after) ?? [])
        change(name, (node) =>
          begins ? afterBeginning(node, core, view) : { ...node, views: new Map(node.views).set(core, view) },
        );
    };
    if (index === 0) applyCheckpoints(-1);
    if (step.node !== '')
      change(step.node, (node) =>
        step.core === 'world' ? afterHappening(node, step) : afterStep(node, step, this.#log.timeAt(index)),
      );
    applyCheckpoints(index);
    return step.core === 'world' ? afterFault(moment, step) : moment;
  }
}

/** The state after a core has started, also again after a crash: its earlier machines and timers are gone. */
function afterBeginning(node: NodeNow, core: string, view: Readonly<Record<string, unknown>>): NodeNow {
  const others = <V extends { readonly core: string }>(map: ReadonlyMap<string, V>): Map<string, V> =>
    new Map([...map].filter(([, value]) => value.core !== core));
  return {
    ...node,
    views: new Map(node.views).set(core, view),
    machines: others(node.machines),
    timers: others(node.timers),
  };
}

function afterStep(node: NodeNow, step: TraceStep, nowMs: number): NodeNow {
  const { core, machines, effects, input, view } = step;
  return {
    ...node,
    silentSince: without(node.silentSince, core),
    missingUntil: without(node.missingUntil, core),
    views:
      view === undefined ? node.views : new Map(node.views).set(core, merged(node.views.get(core), view)),
    machines: machines.length === 0 ? node.machines : afterMachines(node.machines, core, machines),
    timers: afterTimers(node.timers, core, input, effects, nowMs),
  };
}

const without = <V>(map: ReadonlyMap<string, V>, key: string): ReadonlyMap<string, V> =>
  map.has(key) ? new Map([...map].filter(([one]) => one !== key)) : map;

/** Null stands for a value that is gone. */
function merged(
  before: Readonly<Record<string, unknown>> | undefined,
  change: Readonly<Record<string, unknown>>,
): Readonly<Record<string, unknown>> {
  const after: Record<string, unknown> = { ...before, ...change };
  for (const [key, value] of Object.entries(change)) if (value === null) delete after[key];
  return after;
}

function afterMachines(
  before: NodeNow['machines'],
  core: string,
  steps: readonly MachineStep[],
): NodeNow['machines'] {
  const after = new Map(before);
  for (const { machine, instance, to, context } of steps) {
    const key = machineKey(core, machine, instance);
    if (to === '') after.delete(key);
    else
      after.set(key, {
        core,
        machine,
        instance,
        state: to,
        context:
          Object.keys(context).length === 0
            ? (after.get(key)?.context ?? {})
            : { ...after.get(key)?.context, ...context },
      });
  }
  return after;
}

function afterTimers(
  before: NodeNow['timers'],
  core: string,
  input: TraceStep['input'],
  effects: TraceStep['effects'],
  nowMs: number,
): NodeNow['timers'] {
  let after: Map<string, TimerNow> | null = null;
  const change = (): Map<string, TimerNow> => (after ??= new Map(before));
  const fired = (input as { readonly timer?: unknown }).timer;
  if (input.type === 'TIMER') change().delete(`${core}\n${String(fired)}`);
  for (const effect of effects as readonly { type: string; timer?: string; delayMs?: number }[]) {
    const { type, timer = '', delayMs = 0 } = effect;
    if (type === 'setTimer')
      change().set(`${core}\n${timer}`, { core, timer, setAt: nowMs, dueAt: nowMs + delayMs });
    if (type === 'cancelTimer') change().delete(`${core}\n${timer}`);
  }
  return after ?? before;
}

/** The state after something has happened to the whole node, e.g. a crash. */
function afterHappening(node: NodeNow, step: TraceStep): NodeNow {
  const { input } = step;
  const missed = missedBy(step);
  if (missed !== undefined) return afterGap(node, missed);
  switch (input.type) {
    case 'STARTED':
      return { ...unknownNode, isUp: true };
    case 'CRASHED':
    case 'STOPPED':
      return { ...unknownNode, isUp: false, views: node.views };
    case 'PAUSED':
    case 'BLOCKED':
      return { ...node, isPaused: true };
    case 'RESUMED':
    case 'UNBLOCKED':
      return { ...node, isPaused: false };
    case 'SILENT': {
      const { cores = [], since = 0 } = input as Partial<Silence>;
      return {
        ...node,
        silentSince: new Map([...node.silentSince, ...cores.map((core) => [core, since] as const)]),
      };
    }
    default:
      return node;
  }
}

/** The missing steps may have fired or cancelled any timer. */
function afterGap(node: NodeNow, { until = 0, cores = [...node.views.keys()] }: Missed): NodeNow {
  return {
    ...node,
    missingUntil: new Map([...node.missingUntil, ...cores.map((core) => [core, until] as const)]),
    timers: new Map([...node.timers].filter(([, { core }]) => !cores.includes(core))),
  };
}

/** A moment without the cores of the Raft groups that are not selected. */
export function inSelectedGroup(moment: Moment, groups: Groups): Moment {
  if (!groups.areSeveral) return moment;
  const ofCores = <V extends { readonly core: string }>(map: ReadonlyMap<string, V>): Map<string, V> =>
    new Map([...map].filter(([, { core }]) => !groups.hides(core)));
  const nodes = new Map(moment.nodes);
  for (const [name, node] of nodes) {
    const views = new Map([...node.views].filter(([core]) => !groups.hides(core)));
    nodes.set(name, { ...node, views, machines: ofCores(node.machines), timers: ofCores(node.timers) });
  }
  return { ...moment, nodes };
}

/** The state after a fault of the network. */
function afterFault(moment: Moment, { input }: TraceStep): Moment {
  const { type, sides, from, to } = input as {
    readonly type: string;
    readonly sides?: Moment['sides'];
    readonly from?: string;
    readonly to?: string;
  };
  const link = `${from}>${to}`;
  switch (type) {
    case 'FAULT_partition':
      return { ...moment, sides: sides ?? [] };
    case 'FAULT_cut':
      return { ...moment, cuts: new Set(moment.cuts).add(link) };
    case 'FAULT_mend':
      return { ...moment, cuts: new Set([...moment.cuts].filter((one) => one !== link)) };
    case 'FAULT_heal':
    case 'FAULT_calm':
      return { ...moment, sides: [], cuts: new Set() };
    default:
      return moment;
  }
}

/** Whether the network delivers messages from one node to another. */
export function reaches({ sides, cuts }: Moment, from: string, to: string): boolean {
  if (cuts.has(`${from}>${to}`)) return false;
  const sideOf = (name: string): number => sides.findIndex((side) => side.includes(name));
  const [a, b] = [sideOf(from), sideOf(to)];
  return a === b || a === -1 || b === -1;
}
