/** A storage engine in memory, whose unsynced transactions a test can drop, as a power failure does. */
import type { StorageEngine } from '../../src/node.ts';
import { text, words } from './ledger.ts';

type Contents = { data: Map<string, string>; metadata: Map<string, Uint8Array> };
type Transaction = (contents: Contents) => void;
export type CounterEngine = StorageEngine<[string, string]> & { get(key: string): string | undefined };

/** A command names a counter, increments it, and returns its value. */
export class MemoryStore {
  contents: Contents = { data: new Map(), metadata: new Map() };
  readonly calls: string[] = [];
  /** The number of metadata changes in the latest batch. */
  changes = 0;
  /** Replaces methods of the engines that are opened from now on. */
  override = (_engine: CounterEngine): Partial<CounterEngine> => ({});
  #durable = structuredClone(this.contents);
  #unsynced: Transaction[] = [];

  get data() {
    return Object.fromEntries(this.contents.data);
  }

  count(call: string) {
    return this.calls.filter((one) => one === call).length;
  }

  /** @param survives whether the unsynced transaction at this position has reached the disk. */
  losePower(survives = (_at: number) => false) {
    for (const [at, transaction] of this.#unsynced.splice(0).entries())
      if (survives(at)) transaction(this.#durable);
    this.contents = structuredClone(this.#durable);
  }

  readonly open = (): CounterEngine => {
    this.calls.push('open');
    const engine: CounterEngine = {
      get: (key) => this.contents.data.get(key),
      apply: (batch) => {
        const counters = new Map<string, string>();
        const results = batch.entries.map(({ command }) => {
          const key = words(command);
          const value = String(Number(counters.get(key) ?? engine.get(key) ?? 0) + 1);
          counters.set(key, value);
          return text(value);
        });
        const changes = batch.complete(results);
        this.changes = changes.length;
        this.#commit(({ data, metadata }) => {
          for (const [key, value] of counters) data.set(key, value);
          for (const [key, value] of changes)
            if (value === null) metadata.delete(key);
            else metadata.set(key, value);
        });
      },
      metadata: () => this.contents.metadata.values(),
      snapshot: () => {
        this.calls.push('snapshot');
        return [...this.contents.data];
      },
      install: async (batches) => {
        this.calls.push('install');
        this.#commit((contents) => Object.assign(contents, { data: new Map(), metadata: new Map() }));
        for await (const records of batches)
          for (const [key, value] of records) this.#commit(({ data }) => data.set(key, value));
      },
      flush: () => {
        this.calls.push('flush');
        this.losePower(() => true);
      },
      close: () => this.calls.push('close'),
    };
    return { ...engine, ...this.override(engine) };
  };

  #commit(transaction: Transaction) {
    transaction(this.contents);
    this.#unsynced.push(transaction);
  }
}
