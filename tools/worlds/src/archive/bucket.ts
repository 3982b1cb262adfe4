/** The object store of a run: its faults, and a journal of its changes. */
import type { Prng } from '@cluster/core';
import type { ArchiveStore } from '@cluster/manager/internal';
import type { World } from '@cluster/sim';
import type { Machine } from '../cluster/machine.ts';
import { pick } from '../cluster/mix.ts';
import { invariants } from './invariants.ts';

/** `flaky`: each call draws a fate. `dead`: every call fails. `hung`: no call is answered. */
export type Condition = 'healthy' | 'flaky' | 'dead' | 'hung';

/** What becomes of one call: whether and when it takes effect, and what its caller hears. */
const fates = {
  ok: { effectMs: 20, answer: 'result' },
  slow: { effectMs: 1500, answer: 'result' },
  lost: { effectMs: null, answer: 'error' },
  failedAfter: { effectMs: 20, answer: 'error' },
  late: { effectMs: 4000, answer: 'earlyError' },
  unanswered: { effectMs: 2000, answer: 'none' },
  hung: { effectMs: null, answer: 'none' },
} as const;

type Fate = keyof typeof fates;

/** An unanswered call stalls its uploader until a timeout, so it is rare. */
const flaky: readonly Fate[] = [
  ...Array.from({ length: 24 }, () => 'ok' as const),
  ...(['slow', 'slow', 'lost', 'lost', 'failedAfter', 'failedAfter', 'late', 'late', 'unanswered'] as const),
];

export interface Change {
  readonly atMs: number;
  readonly name: string;
  /** Null for a deletion. */
  readonly bytes: Uint8Array | null;
  /** The cluster that has made it: see `Bucket.cluster`. */
  readonly cluster: number;
}

const prefixOf = (name: string): string => name.slice(0, name.indexOf('/'));

export class Bucket {
  condition: Condition = 'healthy';
  /** How often the cluster has been restored. */
  cluster = 0;
  /** The node that has last begun an upload. */
  uploader: Machine | null = null;
  /** Called when an upload begins. */
  onPut: (name: string) => void = () => undefined;
  readonly objects: Map<string, Uint8Array> = new Map();
  readonly journal: Change[] = [];
  readonly #world: World;
  readonly #prng: Prng;
  readonly #note: (line: string) => void;
  /** The cluster that has first written under each prefix. */
  readonly #owners = new Map<string, number>();

  constructor(world: World, note: (line: string) => void) {
    this.#world = world;
    this.#prng = world.prng.fork('bucket');
    this.#note = note;
  }

  /** The store of the next process of a machine. A call takes effect even after a crash or a cancellation, and no partition blocks it. */
  storeFor(machine: Machine): ArchiveStore {
    const { cluster, objects } = this;
    const call = <T>(what: string, signal: AbortSignal | undefined, effect: () => T): Promise<T> =>
      this.#call(machine, what, signal, effect);
    const change = (name: string, bytes: Uint8Array | null): void =>
      this.#change(machine, { atMs: this.#world.nowMs, name, bytes, cluster });
    return {
      put: (name, bytes, { signal }) => {
        const copy = new Uint8Array(bytes);
        this.uploader = machine;
        this.onPut(name);
        return call('put', signal, () => change(name, copy));
      },
      delete: (name, { signal }) => call('delete', signal, () => change(name, null)),
      get: (name, { signal }) => call('get', signal, () => objects.get(name)?.slice() ?? null),
      list: async function* (this: Bucket, prefix: string, { signal }: { signal?: AbortSignal | undefined }) {
        const names = (): string[] => [...objects.keys()].filter((name) => name.startsWith(prefix));
        yield* this.#prng.shuffle(await call('list', signal, names));
      }.bind(this),
    };
  }

  #call<T>(machine: Machine, what: string, signal: AbortSignal | undefined, effect: () => T): Promise<T> {
    const [world, prng, process] = [this.#world, this.#prng, machine.process];
    const fate = ({ healthy: 'ok', dead: 'lost', hung: 'hung', flaky: pick(prng, flaky) } as const)[
      this.condition
    ];
    const { answer, effectMs } = fates[fate];
    world.counters.add(`${what}.${fate}`);
    if (fate !== 'ok') this.#note(`  store: a ${what} of ${machine.name} is ${fate}`);
    const { promise, reject, resolve } = Promise.withResolvers<T>();
    const fail = (): void => reject(new Error(`the store has failed a ${what}`));
    const cancel = (): void => reject(signal?.reason);
    const reply = (settle: () => void): void => {
      signal?.removeEventListener('abort', cancel);
      process?.clock.setTimer(prng.exponential(10), settle);
    };
    if (signal?.aborted === true) return Promise.reject(signal.reason);
    signal?.addEventListener('abort', cancel, { once: true });
    if (answer === 'earlyError' || (answer === 'error' && effectMs === null)) reply(fail);
    if (effectMs !== null)
      world.after(prng.exponential(effectMs), () => {
        const result = effect();
        if (answer === 'result') reply(() => resolve(result));
        else if (answer === 'error') reply(fail);
      });
    return promise;
  }

  #change(machine: Machine, change: Change): void {
    const { bytes, cluster, name } = change;
    const [world, before] = [this.#world, this.objects.get(name)];
    const what = `${machine.name} ${bytes === null ? 'deletes' : 'puts'} ${name}`;
    this.#note(`  store: ${what}`);
    if (this.#owners.getOrInsert(prefixOf(name), cluster) !== cluster)
      world.fail(invariants.otherTimelinesKept, what);
    if (bytes !== null && before !== undefined && Buffer.compare(before, bytes) !== 0)
      world.fail(invariants.immutable, what);
    if (bytes === null) this.objects.delete(name);
    else this.objects.set(name, bytes);
    this.journal.push(change);
  }
}
