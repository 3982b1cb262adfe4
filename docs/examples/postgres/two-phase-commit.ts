// A transfer between two PostgreSQL servers with PREPARE TRANSACTION. If the coordinator dies, another node finishes it.
// Both servers need max_prepared_transactions above 0, and the table `accounts (id int, balance int)`.
//
//   npm install ../cluster/release/single/cluster-{balancer,core,health,leases,manager,raft,sessions,swim,transactions,transport}-*.tgz pg @types/pg
//   npx tsx two-phase-commit.ts postgres://east postgres://west             # the first node; prints its address
//   npx tsx two-phase-commit.ts postgres://east postgres://west <address>   # joins it, and transfers 10
import { participant, transactionRefused } from '@cluster/manager';
import { ClusterNetworkManager } from '@cluster/manager/node';
import pg from 'pg';

function postgres(connectionString: string) {
  // PostgreSQL cannot detect a deadlock across two servers. The lock timeout, in ms, breaks it.
  const pool = new pg.Pool({ connectionString, lock_timeout: 1000 });
  pool.on('error', () => undefined); // an idle connection was lost; the pool replaces it
  /** The connection of each transaction that is not prepared yet. */
  const open = new Map<string, pg.PoolClient>();
  return participant({
    async work(id, { sql, params }) {
      const client = open.get(id) ?? (await pool.connect());
      if (!open.has(id)) {
        open.set(id, client);
        await client.query('BEGIN ISOLATION LEVEL SERIALIZABLE');
      }
      try {
        const { fields, rows, rowCount } = await client.query({
          text: sql,
          values: [...params],
          rowMode: 'array',
        });
        return {
          columns: fields.map(({ name }) => name),
          rows,
          rowsAffected: rowCount ?? 0,
          lastInsertRowid: null,
        };
      } catch (error) {
        // Class 40, and 55P03 for a lock timeout, are conflicts with another transaction, which the manager retries.
        const { code = '', message } = error as pg.DatabaseError;
        throw /^(40|55P03)/.test(code) ? transactionRefused(message, error) : error;
      }
    },
    async prepare(id) {
      const client = open.get(id);
      const result = await client?.query(`PREPARE TRANSACTION ${pg.escapeLiteral(id)}`);
      if (result?.command !== 'PREPARE') return 'no'; // it is ROLLBACK if a statement has failed
      open.delete(id);
      client?.release();
      return 'yes';
    },
    async finish(id, outcome) {
      const client = open.get(id);
      if (open.delete(id)) return client?.release(true); // not prepared: closing the connection rolls it back
      try {
        await pool.query(
          `${outcome === 'committed' ? 'COMMIT' : 'ROLLBACK'} PREPARED ${pg.escapeLiteral(id)}`,
        );
      } catch (error) {
        if ((error as pg.DatabaseError).code !== '42704') throw error; // 42704: it is finished already
      }
    },
    async inDoubt() {
      const mine = 'database = current_database() AND owner = current_user';
      return (await pool.query(`SELECT gid FROM pg_prepared_xacts WHERE ${mine}`)).rows.map(({ gid }) => gid);
    },
  });
}

const [east = '', west = '', seed] = process.argv.slice(2);
const manager = await ClusterNetworkManager.create({
  // One voter stores the decisions here. In production, use three, each with a dataDir.
  voters: ['first'],
  ...(seed === undefined ? { nodeId: 'first' } : {}),
  participants: { east: postgres(east), west: postgres(west) },
  coordination: { leaseTtlMs: 2000 }, // how long a dead coordinator keeps its transactions
});
await manager.start();

if (seed === undefined) console.log(`${manager.gossipAddress.host}:${manager.gossipAddress.port}`);
else {
  await manager.joinCluster(seed);
  await manager.transactions.run(async (transaction) => {
    const sql = 'UPDATE accounts SET balance = balance + $1 WHERE id = 1';
    await transaction.query(sql, { participant: 'east', params: [-10] });
    await transaction.query(sql, { participant: 'west', params: [10] });
  });
  console.log('committed');
  await manager.leave();
  await manager.stop();
  process.exit();
}
