/** A client of the SQL database, in its own process: an ordinary one, which measures its latency, or a greedy one. */
import { setTimeout as sleep } from 'node:timers/promises';
import { ClusterClient } from '@cluster/manager/node';
import { attachToParent, obeyParent, tellParent } from '@cluster/programs/child';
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

const { habit, ...access } = attachToParent() as SqlClientConfig;
const connected = await ClusterClient.connect({ ...access, connectTimeoutMs: 20_000 });
const report = habit === 'ordinary' ? waitInLine(connected) : takeAll(connected);
const finish = async (): Promise<void> => {
  state.isOver = true;
  tell({ kind: 'finished', report: await report });
  await connected.stop();
};
obeyParent(finish, ({ isThere }: ToSqlClient) => (state.isGreedThere = isThere));
