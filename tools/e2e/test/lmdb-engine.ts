/** A storage engine on LMDB, a copy-on-write B+ tree. A command is `key suffix`, which appends, or `key`, which deletes. */
import type { StorageEngine } from '@cluster/raft/node';
import { type Database, open } from 'lmdb';

export interface LmdbEngine extends StorageEngine<[string, string]> {
  readonly data: Database<string, string>;
  readonly meta: Database<Uint8Array, string>;
}

export function openLmdb(path: string): LmdbEngine {
  const root = open({ path, noSubdir: false });
  const data = root.openDB<string, string>({ name: 'data', encoding: 'string' });
  const meta = root.openDB<Uint8Array, string>({ name: 'meta', encoding: 'binary' });
  const execute = (command: Uint8Array): Uint8Array | undefined => {
    const [key = '', suffix] = new TextDecoder().decode(command).split(' ');
    if (suffix === undefined) return void data.removeSync(key);
    const value = (data.get(key) ?? '') + suffix;
    data.putSync(key, value);
    return Buffer.from(String(value.length));
  };
  return {
    data,
    meta,
    // Unlike transaction(), it rolls back if the callback throws.
    apply: (batch) =>
      root.childTransaction(() => {
        for (const [key, value] of batch.complete(batch.entries.map(({ command }) => execute(command))))
          if (value === null) meta.removeSync(key);
          else meta.putSync(key, value);
      }),
    metadata: () => meta.getRange().map(({ value }) => value),
    snapshot: () => data.getRange({ snapshot: true }).map(({ key, value }): [string, string] => [key, value]),
    async install(batches) {
      await Promise.all([data.clearAsync(), meta.clearAsync()]);
      for await (const records of batches)
        await Promise.all(records.map(([key, value]) => data.put(key, value)));
    },
    flush: () => root.flushed,
    close: () => root.close(),
  };
}
