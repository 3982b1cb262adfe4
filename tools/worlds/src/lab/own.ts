/** Worlds and machines that a user has written, for the page: it runs them as it runs ours. */
import { MachineCore, type TraceEvent, type TraceHeader, type Typed } from '@cluster/core';
import { describeError, type TraceBreak } from '@cluster/core/support';
import { type Fault, type OwnWorld, runCore, SimulationFailure, World } from '@cluster/sim';
import type { AnyStateMachine } from 'xstate';
import { Selection } from '../selection.ts';
import type { Choice, LabSpec } from './spec.ts';

/** A manual action on a machine: send an event, or advance time to its next timer. */
export type HandChoice = { readonly type: 'event'; readonly event: Typed } | { readonly type: 'wait' };

export interface LabOptions {
  /**
   * False: the run keeps no records, and takes a fraction of the time. Choices about messages, and those without the number
   * of their event, need the records: then this is ignored.
   */
  readonly trace?: boolean;
}

export interface Advance {
  /** The largest number of events. */
  readonly steps?: number | undefined;
  /** The simulated time at which to stop. */
  readonly untilMs?: number | undefined;
}

/** What the page needs of a run. */
export interface WatchedRun {
  readonly spec: LabSpec;
  readonly header: TraceHeader;
  readonly records: readonly TraceEvent[];
  readonly nodes: readonly string[];
  readonly nowMs: number;
  /** Events of the world so far. */
  readonly steps: number;
  readonly failure: TraceBreak | null;
  readonly isOver: boolean;
  /** The faults that its seed has scheduled so far. A single machine has none. */
  readonly selection?: Selection;
  /** Only of runs that cannot be continued event by event: resolves when they are over. */
  readonly ended?: Promise<void>;
  advance(how: Advance): boolean;
  choose(choice: Fault | HandChoice): void;
}

type Named = Required<Pick<OwnWorld, 'name'>> & OwnWorld;

/** A run of a user's world. It advances time itself, so it runs to its end in one go. */
export class OwnRun implements WatchedRun {
  readonly spec: LabSpec;
  readonly world: World;
  readonly selection: Selection;
  readonly ended: Promise<void>;
  isOver = false;
  #chosen = 0;

  constructor(spec: LabSpec, own: OwnWorld, { trace = true }: LabOptions = {}) {
    this.spec = spec;
    const { seed, faults = false, script = [] } = spec;
    const { network = {}, disk = {} } = own;
    this.world = new World({ seed, trace: trace || script.length > 0, network, disk });
    this.selection = new Selection(faults === true ? null : new Set(faults === false ? [] : faults));
    this.selection.attach(this.world);
    if (script.length > 0) this.world.onStep(() => this.#choose(script));
    this.ended = this.#run(own);
  }

  get header(): TraceHeader {
    return this.world.traceHeader({ run: { ...this.spec } });
  }

  get records(): readonly TraceEvent[] {
    return this.world.records;
  }

  get nodes(): readonly string[] {
    return this.world.nodes;
  }

  get nowMs(): number {
    return this.world.nowMs;
  }

  get steps(): number {
    return this.world.steps;
  }

  get failure(): TraceBreak | null {
    return this.world.broke;
  }

  advance(): boolean {
    return false;
  }

  choose(): void {
    throw new Error('a world of a user takes its choices from its script');
  }

  async #run({ run }: OwnWorld): Promise<void> {
    try {
      await run(this.world);
      // An invariant that was found broken after the last event is reported with the next one.
      this.world.runFor(0);
    } catch (error) {
      if (!(error instanceof SimulationFailure))
        this.world.fail('run() throws no error', describeError(error));
    }
    this.isOver = true;
  }

  #choose(script: readonly Choice[]): void {
    for (let choice = script[this.#chosen]; choice !== undefined; choice = script[++this.#chosen]) {
      if (choice.after > (this.world.tracer?.latest ?? 0)) return;
      if (choice.type === 'message' && choice.id > this.world.messagesSent) return;
      this.world.perform(choice);
    }
  }
}

type HandScript = readonly (HandChoice & { readonly after: number })[];

/** A machine that is stepped manually. */
class MachineRun implements WatchedRun {
  readonly #spec: LabSpec;
  readonly #world: World;
  readonly #script: (HandChoice & { readonly after: number })[];
  #done = 0;
  #tell: (event: Typed) => void = () => undefined;

  constructor(spec: LabSpec, machine: AnyStateMachine) {
    this.#spec = spec;
    this.#script = [...((spec.script ?? []) as unknown as HandScript)];
    this.#world = new World({ seed: spec.seed, trace: true });
    this.#world.spawn(machine.id, (ports) => {
      this.#tell = runCore<Typed, Typed>(ports, new MachineCore(machine, {}) as never, () => undefined);
      return {};
    });
    // A machine enters its initial state with the first event.
    this.#perform({ type: 'event', event: { type: 'xstate.init' } });
  }

  get spec(): LabSpec {
    return { ...this.#spec, script: this.#script as never };
  }

  get header(): TraceHeader {
    return this.#world.traceHeader({ run: { ...this.spec } });
  }

  get records(): readonly TraceEvent[] {
    return this.#world.records;
  }

  get nodes(): readonly string[] {
    return this.#world.nodes;
  }

  get nowMs(): number {
    return this.#world.nowMs;
  }

  get steps(): number {
    return this.#world.steps;
  }

  get failure(): TraceBreak | null {
    return this.#world.broke;
  }

  get isOver(): boolean {
    return this.#done === this.#script.length || this.failure !== null;
  }

  advance({ steps = Infinity }: Advance): boolean {
    const before = this.#done;
    while (!this.isOver && this.#done - before < steps)
      this.#perform(this.#script[this.#done++] as HandChoice);
    return this.#done > before;
  }

  choose(choice: HandChoice): void {
    this.#script.splice(this.#done++, Infinity, { ...choice, after: this.#world.tracer?.latest ?? 0 });
    this.#perform(choice);
  }

  #perform(choice: HandChoice): void {
    try {
      if (choice.type === 'event') this.#world.after(0, () => this.#tell(choice.event));
      this.#world.step();
    } catch (error) {
      // The page shows what a guard or an action has thrown as a broken invariant.
      if (!(error instanceof SimulationFailure)) throw error;
    }
  }
}

type OpenOwn = (spec: LabSpec, options?: LabOptions) => WatchedRun;

/** A world or a machine that the user has given. */
export interface Own {
  readonly open: OpenOwn;
  /** Null for a world. */
  readonly machine: AnyStateMachine | null;
}

/** By name. */
export const ownRuns = new Map<string, Own>();

const isMachine = (value: unknown): value is AnyStateMachine =>
  typeof value === 'object' && value !== null && 'root' in value && 'idMap' in value;

/** Adds the world that a module exports by default, or else each machine that it exports. @throws Error if it has neither. */
export function addOwn(fileName: string, module: Readonly<Record<string, unknown>>): void {
  const own = module['default'] as Partial<Named> | undefined;
  if (typeof own?.run === 'function') {
    const open: OpenOwn = (spec, options) => new OwnRun(spec, own as OwnWorld, options);
    ownRuns.set(own.name ?? fileName, { open, machine: null });
    return;
  }
  const machines = Object.values(module).filter(isMachine);
  if (machines.length === 0) throw new Error('it exports neither a world (by default) nor an xstate machine');
  for (const machine of machines)
    ownRuns.set(machine.id, { open: (spec) => new MachineRun(spec, machine), machine });
}
