/** A storage engine of counters, whose store outlives it as a disk would. */
import {
  engineDatabase,
  type EngineDatabaseOptions,
  type EngineRequest,
  type EngineResult,
  type QueryEngine,
} from '../../src/node.ts';

export class Store {
  counters = new Map<string, number>();
  readonly metadata = new Map<string, Uint8Array>();
  /** What `FAIL` returns, and `THROW` and `INVALID` throw. */
  error = (): Error => new Error('failed');
  /** How often each transaction runs before it commits. */
  attempts = 1;
}

/** `ADD name bytes` increments a counter, and returns it with that much padding. `TAKE name` fails at 0. */
function execute(
  store: Store,
  counters: Store['counters'],
  { statement, params }: EngineRequest,
): EngineResult {
  if (statement === 'FAIL') return store.error();
  const name = String(params[0]);
  const value = (counters.get(name) ?? 0) + (statement === 'TAKE' ? -1 : 1);
  if (value < 0) return Object.assign(new Error(`${name} is empty`), { code: 'EMPTY' });
  counters.set(name, value);
  if (statement === 'ADD_BADLY') return { rowsAffected: -1 };
  return { rows: [statement === 'ADD' && params[1] ? [value, 'x'.repeat(Number(params[1]))] : [value]] };
}

export const openOn = (store: Store): QueryEngine<[string, string]> => ({
  apply(batch) {
    for (let attempt = 1; attempt <= store.attempts; attempt++) {
      const counters = new Map(store.counters);
      const changes = batch.complete(batch.entries.map(({ command }) => execute(store, counters, command)));
      if (attempt < store.attempts) continue;
      store.counters = counters;
      for (const [key, value] of changes)
        if (value === null) store.metadata.delete(key);
        else store.metadata.set(key, value);
    }
  },
  read({ statement, params }) {
    if (statement === 'THROW') throw store.error();
    return { columns: ['value'], rows: [[store.counters.get(String(params[0])) ?? 0]] };
  },
  metadata: () => [...store.metadata.values()],
  snapshot: () => [...store.counters].map(([name, value]): [string, string] => [name, String(value)]),
  async install(batches) {
    store.counters.clear();
    store.metadata.clear();
    for await (const records of batches)
      for (const [name, value] of records) store.counters.set(name, Number(value));
  },
  flush: () => undefined,
  close: () => undefined,
});

export const counterDatabase = (dir: string, store: Store, options: Partial<EngineDatabaseOptions> = {}) =>
  engineDatabase({
    dir,
    open: () => openOn(store),
    classify: ({ statement }) => {
      if (statement === 'INVALID') throw store.error();
      return statement === 'GET' || statement === 'THROW' ? 'read' : 'write';
    },
    ...options,
  });
