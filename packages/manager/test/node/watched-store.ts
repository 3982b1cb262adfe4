/** An engine in memory that reports its changes. A write has pairs of a key and a value, and a null value deletes. */
import type { SqlValue, WatchedRow } from '@cluster/transactions';
import type { EngineChange, QueryEngine } from '../../src/node.ts';

export type WatchedStore = QueryEngine<[string, string]> & { readonly stored: Map<string, Uint8Array> };

/** @param report may alter the changes of each write. */
export function watchedStore(report = (changes: EngineChange[]): unknown => changes): WatchedStore {
  const [data, stored] = [new Map<string, string>(), new Map<string, Uint8Array>()];
  const row = (key: string): WatchedRow | null => (data.has(key) ? { value: data.get(key) as string } : null);
  const sorted = (): [string, string][] =>
    [...data].toSorted(([a], [b]) => Buffer.compare(Buffer.from(a), Buffer.from(b)));
  const put = ([key, value]: readonly SqlValue[]): EngineChange => {
    const before = row(String(key));
    if (value === null) data.delete(String(key));
    else data.set(String(key), String(value));
    return { table: 'kv', key: String(key), before, after: row(String(key)) };
  };
  return {
    stored,
    apply(batch) {
      const results = batch.entries.map(({ command: { params } }) => {
        const changes = params.flatMap((_, at) => (at % 2 === 0 ? put(params.slice(at)) : []));
        return batch.watchedTables.has('kv') ? { changes: report(changes) as EngineChange[] } : {};
      });
      // As an engine that retries its transaction.
      batch.complete(results);
      for (const [key, value] of batch.complete(results))
        if (value === null) stored.delete(key);
        else stored.set(key, value);
    },
    read: () => ({ columns: ['key', 'value'], rows: sorted() }),
    scan(table, after, limit) {
      if (table !== 'kv') throw new Error(`Unknown table ${table}.`);
      const rest = sorted().filter(
        ([key]) => after === null || Buffer.compare(Buffer.from(key), Buffer.from(after)) > 0,
      );
      return rest.slice(0, limit).map(([key, value]) => [key, { value }]);
    },
    metadata: () => [...stored.values()],
    snapshot: () => sorted(),
    async install(batches) {
      for (const map of [data, stored]) map.clear();
      for await (const records of batches) for (const record of records) data.set(...record);
    },
    flush: () => undefined,
    close: () => undefined,
  };
}
