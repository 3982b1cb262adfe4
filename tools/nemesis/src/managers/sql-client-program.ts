/** A client of the SQL database, in its own process: an ordinary one, which measures its latency, or a greedy one. */
import { readFileSync } from 'node:fs';
import { setTimeout as sleep } from 'node:timers/promises';
import { ClusterClient } from '@cluster/manager/node';
import { exitWithParent, failWith, tellParent } from './child-program.ts';
import type { FromSqlClient, SqlClientConfig, ToSqlClient } from './protocol.ts';

const pauseMs = 10;
/** Before the first fault, on a busy machine. */
const patienceMs = 60_000;
const rows = 5000;
const filling = `INSERT INTO things (text) WITH RECURSIVE c(x) AS (SELECT 1 UNION ALL SELECT x + 1 FROM c WHERE x < ${rows}) SELECT hex(zeroblob(40)) FROM c`;
/** Kinds of greedy load, used in rotation. */
const greed = [
  {
    sql: 'WITH RECURSIVE c(x) AS (SELECT 1 UNION ALL SELECT x + 1 FROM c) SELECT count(*) FROM c',
    atOnce: 4,
  },
  { sql: 'SELECT * FROM things', atOnce: 2 },
  { sql: 'SELECT sum(id * id) FROM things WHERE id < 2000', atOnce: 500 },
] as const;
const greedTimeoutMs = 1000;

const state = { isGreedThere: false, isOver: false };

const tell: (message: FromSqlClient) => void = tellParent;
exitWithParent();
process.on('message', (message: ToSqlClient) => {
  if (message.kind === 'greed') state.isGreedThere = message.isThere;
  else state.isOver = true;
});

async function main(): Promise<void> {
  const { habit, ...options } = JSON.parse(readFileSync(process.argv[2] ?? '', 'utf8')) as SqlClientConfig;
  const client = await ClusterClient.connect({ ...options, connectTimeoutMs: 20_000 });
  const report = habit === 'ordinary' ? await waitInLine(client) : await takeAll(client);
  tell({ kind: 'finished', report });
  await client.stop();
  process.disconnect();
}

/** One query after the other. */
async function waitInLine(client: ClusterClient) {
  await client.query('CREATE TABLE things (id INTEGER PRIMARY KEY, text)', { timeoutMs: patienceMs });
  await client.query(filling, { timeoutMs: patienceMs });
  const [usual, beside]: [number[], number[]] = [[], []];
  for (let id = 1; !state.isOver; id = (id % rows) + 1) {
    const took = state.isGreedThere ? beside : usual;
    const beganMs = performance.now();
    // The latency of a failed query counts too.
    await client.query('SELECT text FROM things WHERE id = ?', { params: [id] }).catch(() => undefined);
    took.push(performance.now() - beganMs);
    await sleep(pauseMs);
  }
  return { usualMs: worstOfMost(usual), besideMs: worstOfMost(beside) };
}

async function takeAll(client: ClusterClient): Promise<null> {
  for (let turn = 0; !state.isOver; turn++) {
    const { sql, atOnce } = greed[turn % greed.length] as (typeof greed)[number];
    const ask = (): Promise<unknown> =>
      client.query(sql, { timeoutMs: greedTimeoutMs }).catch(() => undefined);
    if (state.isGreedThere) await Promise.all(Array.from({ length: atOnce }, ask));
    await sleep(pauseMs);
  }
  return null;
}

const worstOfMost = (took: readonly number[]): number =>
  took.toSorted((a, b) => a - b)[Math.ceil(took.length * 0.99) - 1] ?? 0;

main().catch(failWith);
