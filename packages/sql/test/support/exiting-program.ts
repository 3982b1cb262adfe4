// Ends its process while the threads of a database execute statements.
import { setTimeout as sleep } from 'node:timers/promises';
import { silentLogger } from '@cluster/core';
import { ClusterNetworkManager } from '@cluster/manager/node';
import { sqlite } from '../../src/node.ts';
import { programOfSources } from './worker-program.ts';

const [dir = '', ending] = process.argv.slice(2);
const database = sqlite({ dir, worker: programOfSources(dir) });
const manager = await ClusterNetworkManager.create({
  nodeId: 'a',
  voters: ['a'],
  database,
  logger: silentLogger,
});
await manager.start();
const patient = { timeoutMs: 120_000 };
const values = Array.from({ length: 2000 }, (_, n) => `(${n})`).join();
await manager.query(
  `CREATE TABLE IF NOT EXISTS t (n); DELETE FROM t; INSERT INTO t VALUES ${values}`,
  patient,
);
const statements = [
  'SELECT sum(length(hex(zeroblob(20000 + n)))) FROM t',
  'SELECT n, hex(n) FROM t',
  'UPDATE t SET n = length(hex(zeroblob(10000 + n % 2))) % 7',
];
await Promise.all(statements.map((sql) => manager.query(sql, patient)));
const repeat = async (sql: string): Promise<void> => {
  for (;;) await manager.query(sql, patient);
};
for (const sql of statements) repeat(sql).catch(() => undefined);
await sleep(100);
if (ending === 'throw') throw new Error('the host has a bug');
if (ending !== 'exit') void manager.stop();
if (ending === 'stop') await manager.stop();
process.exit(7);
