/** The state of a trace at one moment: the state of each machine and the pending timers of each core. */

export interface MachineState {
  readonly core: string;
  readonly machine: string;
  readonly instance: string;
  readonly state: string;
}

/** The parts of a record that change a moment. Values may still be encoded: names and states are plain text. */
export interface Change {
  readonly kind: string;
  readonly t: number;
  readonly node: string;
  readonly core: string;
  readonly input?: { readonly type: string };
  readonly machines?: readonly { readonly machine: string; readonly instance: string; readonly to: string }[];
  readonly effects?: readonly { readonly type: string }[];
  readonly timers?: readonly { readonly timer: string; readonly dueMs: unknown }[];
  readonly begins?: boolean;
  readonly view?: Readonly<Record<string, unknown>>;
}

type Values<V> = ReadonlyMap<string, V>;

/** Named maps, shared copy-on-write between copies. */
class SharedMaps<V> {
  readonly #maps: Map<string, Map<string, V>>;
  readonly #own = new Set<string>();

  constructor(maps: ReadonlyMap<string, Map<string, V>> = new Map()) {
    this.#maps = new Map(maps);
  }

  copy(): SharedMaps<V> {
    this.#own.clear();
    return new SharedMaps(this.#maps);
  }

  of(name: string): Values<V> {
    return this.#maps.get(name) ?? new Map<string, V>();
  }

  change(name: string): Map<string, V> {
    const map = this.#maps.get(name);
    if (map !== undefined && this.#own.has(name)) return map;
    const own = new Map(map);
    this.#maps.set(name, own);
    this.#own.add(name);
    return own;
  }

  get size(): number {
    let size = 0;
    for (const map of this.#maps.values()) size += map.size;
    return size;
  }
}

export const keyOf = (core: string, machine: string, instance: string): string =>
  `${core}\n${machine}\n${instance}`;

export class Moment {
  readonly #machines: SharedMaps<MachineState>;
  readonly #timers: SharedMaps<number>;
  readonly #views: SharedMaps<unknown>;

  constructor(
    machines = new SharedMaps<MachineState>(),
    timers = new SharedMaps<number>(),
    views = new SharedMaps<unknown>(),
  ) {
    this.#machines = machines;
    this.#timers = timers;
    this.#views = views;
  }

  /** Cheap until either copy changes. */
  copy(): Moment {
    return new Moment(this.#machines.copy(), this.#timers.copy(), this.#views.copy());
  }

  /** Machines and timers that it knows. */
  get size(): number {
    return this.#machines.size + this.#timers.size + this.#views.size;
  }

  machinesOf(node: string): Values<MachineState> {
    return this.#machines.of(node);
  }

  /** When each timer of a core is due. */
  timersOf(node: string, core: string): Values<number> {
    return this.#timers.of(`${node}\n${core}`);
  }

  /** The values of a core's trace view, by name. */
  viewOf(node: string, core: string): Values<unknown> {
    return this.#views.of(`${node}\n${core}`);
  }

  apply(record: Change): void {
    if (record.view !== undefined) this.#applyView(record, record.view);
    if (record.kind === 'checkpoint') this.#applyCheckpoint(record);
    else if (record.kind === 'step') this.#applyStep(record);
  }

  #applyView({ kind, node, core }: Change, changed: Readonly<Record<string, unknown>>): void {
    const view = this.#views.change(`${node}\n${core}`);
    if (kind === 'checkpoint') view.clear();
    for (const [name, value] of Object.entries(changed)) {
      if (value === null) view.delete(name);
      else view.set(name, value);
    }
  }

  #applyCheckpoint({ node, core, timers = [], begins }: Change): void {
    const waiting = this.#timers.change(`${node}\n${core}`);
    waiting.clear();
    for (const { timer, dueMs } of timers) waiting.set(timer, plainNumber(dueMs));
    // Nothing earlier belongs to this incarnation of the core.
    if (begins !== true) return;
    const machines = this.#machines.change(node);
    for (const [key, machine] of machines) if (machine.core === core) machines.delete(key);
  }

  #applyStep({ t, node, core, input, machines = [], effects = [] }: Change): void {
    const place = `${node}\n${core}`;
    if (input?.type === 'TIMER')
      this.#timers.change(place).delete(String((input as { timer?: unknown }).timer));
    for (const effect of effects as readonly { type: string; timer?: string; delayMs?: unknown }[]) {
      if (effect.type === 'setTimer')
        this.#timers.change(place).set(String(effect.timer), plainNumber(t) + plainNumber(effect.delayMs));
      if (effect.type === 'cancelTimer') this.#timers.change(place).delete(String(effect.timer));
    }
    if (machines.length === 0) return;
    const states = this.#machines.change(node);
    for (const { machine, instance, to } of machines) {
      const key = keyOf(core, machine, instance);
      if (to === '') states.delete(key);
      else if (states.get(key)?.state !== to) states.set(key, { core, machine, instance, state: to });
    }
  }
}

/** A trace writes numbers that JSON lacks as `{"$number": "Infinity"}`. */
const plainNumber = (value: unknown): number =>
  Number(typeof value === 'object' && value !== null ? (value as { $number?: unknown }).$number : value);
