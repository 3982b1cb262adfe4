/** A node of `bench sql`: a manager with a database, or SQLite alone. It runs the clients, too. */
import { randomBytes } from 'node:crypto';
import { join } from 'node:path';
import { monitorEventLoopDelay } from 'node:perf_hooks';
import { pathToFileURL } from 'node:url';
import { DatabaseSync } from '@photostructure/sqlite';
import { formatAddress, silentLogger } from '@cluster/core';
import { ClusterNetworkManager } from '@cluster/manager/node';
import { libsqlClient, sqlite } from '@cluster/sql';
import type { ManagerOrder } from '../manager/session-program.ts';
import { serveParent } from '../process/remote.ts';
import { tpcbSchema, tpcbTransaction } from './tpcb.ts';

export type SqlWork = 'insert' | 'read' | 'query' | 'batch' | 'transaction';

export interface SqlRunOrder {
  readonly work: SqlWork;
  readonly clients: number;
  readonly runMs: number;
}

export interface SqlRun {
  readonly perSecond: number;
  readonly done: number;
  /** How late timers were, at the 99th percentile. */
  readonly lateMs: number;
}

type Works = Readonly<Record<SqlWork, () => unknown>>;

const rows = 10_000;
const value = randomBytes(256);
const table = 'CREATE TABLE notes (id INTEGER PRIMARY KEY, text BLOB)';
const insert = 'INSERT INTO notes (text) VALUES (?)';
const select = 'SELECT text FROM notes WHERE id = ?';
const fill = 'INSERT INTO notes (text) SELECT zeroblob(256) FROM json_each(?)';
const manyValues = JSON.stringify(Array(rows).fill(0));
const anyId = (): number => 1 + Math.floor(Math.random() * rows);

let manager: ClusterNetworkManager | null = null;
let works: Works | null = null;

async function startManager({ options, seeds }: ManagerOrder): Promise<string> {
  const worker = pathToFileURL(process.argv[2] ?? '');
  const database = sqlite({ dir: join(options.dataDir ?? '', 'sql'), worker });
  const node = await ClusterNetworkManager.create({ ...options, database, logger: silentLogger });
  manager = node;
  const client = libsqlClient(node);
  works = {
    insert: () => node.query(insert, { params: [value] }),
    read: () => node.read(select, { params: [anyId()], consistency: 'stale' }),
    query: () => node.query(select, { params: [anyId()] }),
    batch: () => client.batch(tpcbTransaction(), 'write'),
    transaction: async () => {
      const transaction = await client.transaction('write');
      for (const statement of tpcbTransaction()) await transaction.execute(statement);
      await transaction.commit();
    },
  };
  await node.start();
  if (seeds.length > 0) await node.joinCluster([...seeds]);
  return formatAddress(node.gossipAddress);
}

/** SQLite alone, with writes as durable as those of a cluster. */
function startPlain(path: string): void {
  const database = new DatabaseSync(path);
  database.exec(`PRAGMA journal_mode = WAL; PRAGMA synchronous = FULL; ${[table, ...tpcbSchema].join(';')}`);
  database.prepare(fill).run(manyValues);
  // The driver would close a database that nothing refers to.
  process.once('exit', () => database.close());
  const [write, read] = [database.prepare(insert), database.prepare(select)];
  const prepared = tpcbTransaction().map(({ sql }) => database.prepare(sql));
  const transaction = (): void => {
    database.exec('BEGIN');
    for (const [at, { args }] of tpcbTransaction().entries()) prepared[at]?.all(...args);
    database.exec('COMMIT');
  };
  const query = (): unknown => read.get(anyId());
  works = { insert: () => write.run(value), read: query, query, batch: transaction, transaction };
}

async function run({ work, clients, runMs }: SqlRunOrder): Promise<SqlRun> {
  if (works === null) throw new Error('The node was not started.');
  const { [work]: once } = works;
  const resolution = 1;
  const delay = monitorEventLoopDelay({ resolution });
  delay.enable();
  const startMs = performance.now();
  let done = 0;
  const client = async (): Promise<void> => {
    do {
      const answer = once();
      if (answer instanceof Promise) await answer;
      done++;
    } while (performance.now() - startMs < runMs);
  };
  await Promise.all(Array.from({ length: clients }, client));
  const tookMs = performance.now() - startMs;
  delay.disable();
  return { done, perSecond: (done * 1000) / tookMs, lateMs: delay.percentile(99) / 1e6 - resolution };
}

serveParent({
  startManager,
  startPlain,
  run,
  waitForLeader: () => manager?.leadership.waitForLeader({ timeoutMs: 30_000 }),
  fill: async () => {
    for (const sql of [table, ...tpcbSchema]) await manager?.query(sql);
    await manager?.query(fill, { params: [manyValues] });
  },
});
