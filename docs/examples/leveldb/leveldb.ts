// A replicated LevelDB with string keys and values: GET key, SCAN after, PUT key value, APPEND key value, DEL key.
import { engineDatabase, type EngineRequest, type QueryEngine } from '@cluster/manager/node';
import { ClassicLevel } from 'classic-level';

type Data = string | Uint8Array;
// No UTF-8 string contains the byte 0xff, so the metadata sorts after all data.
const meta = (key = '') => Buffer.from(`\xff${key}`, 'latin1');
const row = (value?: Data | null) => (value == null ? null : { value: String(value) });

export async function open(path: string): Promise<QueryEngine<[Data, Data]>> {
  const db = new ClassicLevel<Data, Data>(path, { keyEncoding: 'buffer', valueEncoding: 'buffer' });
  await db.open();
  const scan = (range = {}) => db.iterator({ lt: meta(), highWaterMarkBytes: 2 ** 20, ...range });
  return {
    async apply(batch) {
      const changed = new Map<string, string | null>(); // a command must see the earlier ones of its batch
      const results = batch.entries.map(({ command: { statement, params } }) => {
        const [key = '', value = ''] = params.map(String);
        const stored = () => (changed.has(key) ? changed.get(key) : db.getSync(key));
        const after = statement === 'DEL' ? null : String((statement === 'APPEND' && stored()) || '') + value;
        const isWatched = batch.watchedTables.has('kv');
        const changes = isWatched ? [{ table: 'kv', key, before: row(stored()), after: row(after) }] : [];
        changed.set(key, after);
        return { columns: ['length'], rows: [[after?.length ?? 0]], changes };
      });
      const write = db.batch();
      for (const [key, value] of changed)
        if (value === null) write.del(key);
        else write.put(key, value);
      for (const [key, value] of batch.complete(results))
        if (value === null) write.del(meta(key));
        else write.put(meta(key), value);
      await write.write();
    },
    async read({ statement, params }) {
      const key = String(params[0]);
      const found = statement === 'GET' ? [[key, db.getSync(key)]] : scan({ gt: key, limit: 1000 }).all();
      const rows = (await found).filter(([, value]) => value !== undefined);
      return { columns: ['key', 'value'], rows: rows.map((pair) => pair.map(String)) };
    },
    async *scan(table, after, limit) {
      if (table !== 'kv') throw new Error(`Unknown table ${table}.`);
      for await (const [key, value] of scan({ ...(after !== null && { gt: after }), limit }))
        yield [String(key), { value: String(value) }];
    },
    metadata: () => db.values<Data, Uint8Array>({ gte: meta() }),
    snapshot: () => scan(), // an iterator is a point-in-time view
    async install(batches) {
      await db.clear();
      for await (const records of batches)
        await records.reduce((write, [key, value]) => write.put(key, value), db.batch()).write();
    },
    // A synced write alone would miss the previous log file. It reports any error of the compaction.
    flush: () => db.compactRange('', '').then(() => db.del(meta(), { sync: true })),
    close: () => db.close(),
  };
}

export function classify({ statement, params }: EngineRequest) {
  const count = { GET: 1, SCAN: 1, DEL: 1, PUT: 2, APPEND: 2 }[statement];
  if (params.length !== count || params.some((one) => typeof one !== 'string'))
    throw new Error(`Unknown command ${statement}, or wrong parameters.`);
  return statement === 'GET' || statement === 'SCAN' ? 'read' : 'write';
}

export const leveldb = (dir: string) => engineDatabase({ dir, open, classify });
