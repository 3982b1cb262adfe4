/** The extra work of a node in `demo --grow`: it writes rows by shard key, reports the shards, and in the end looks for every row. */
import { setTimeout as sleep } from 'node:timers/promises';
import { describeError } from '@cluster/core/support';
import type { ClusterNetworkManager } from '@cluster/manager/node';
import { type FromNode, type GrowAct, wallNowMs } from '../protocol.ts';

const timeoutMs = 60_000;
const writeEveryMs = 20;
const reportEveryMs = 250;
/** Two megabytes, so that the data outweighs an empty database. */
const fill = `CREATE TABLE archive AS
  WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < 200) SELECT zeroblob(10000) AS bytes FROM n`;

/** @returns the handler of the story's requests. */
export function growNode(
  manager: ClusterNetworkManager,
  tell: (message: FromNode) => void,
): (act: GrowAct) => Promise<void> {
  const stopping = new AbortController();
  let running: Promise<unknown> = Promise.resolve();
  const write = async (): Promise<void> => {
    for (let id = 1; !stopping.signal.aborted; id++) {
      const startedMs = wallNowMs();
      await manager.query('INSERT INTO ledger VALUES (?)', { params: [id], shardKey: id }).then(
        () => tell({ kind: 'written', write: { id, startedMs, acknowledgedMs: wallNowMs() } }),
        (error: unknown) => tell({ kind: 'writeFailed', error: describeError(error) }),
      );
      await sleep(writeEveryMs);
    }
  };
  const report = async (): Promise<void> => {
    for (; !stopping.signal.aborted; await sleep(reportEveryMs))
      tell({ kind: 'shards', shards: (await manager.status()).shards ?? [] });
  };
  const inEachShard = async (sql: string): Promise<readonly (readonly unknown[])[]> => {
    const results = (await manager.shards({ timeoutMs })).map(({ group }) =>
      manager.query(sql, { group, consistency: 'linearizable', timeoutMs }),
    );
    return (await Promise.all(results)).flatMap(({ rows }) => rows);
  };
  return async (act) => {
    if (act === 'write') {
      // Without a primary key, a write that is applied twice shows.
      await inEachShard('CREATE TABLE ledger (id INTEGER)');
      await inEachShard(fill);
      running = Promise.all([write(), report()]);
      return;
    }
    stopping.abort();
    await running;
    tell({ kind: 'stored', ids: (await inEachShard('SELECT id FROM ledger')).map(([id]) => Number(id)) });
  };
}
