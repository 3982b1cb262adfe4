// A node of a bank with one account in each shard. `open` creates the accounts, `serve` transfers money, and `audit` prints the books.
import { randomInt, randomUUID } from 'node:crypto';
import { setTimeout as sleep } from 'node:timers/promises';
import { ClusterNetworkManager, settings } from '@cluster/manager/node';
import { migrate, sqlite } from '@cluster/sql';

const [mode, groups] = [process.argv[2], [3, 4, 5]];
const given = await settings();
const node = await ClusterNetworkManager.create({
  ...given,
  database: sqlite({ dir: `${given.dataDir}/sql` }),
  shards: { count: groups.length, open: ({ dir }) => sqlite({ dir }) },
});
await node.start();
while (!(await node.healthCheck()).ready) await sleep(100);

if (mode === 'audit') {
  const rowsOf = (sql) =>
    Promise.all(
      groups.map(async (group) => (await node.query(sql, { group, consistency: 'linearizable' })).rows),
    );
  const [balances, ledger] = [
    await rowsOf('SELECT balance FROM account'),
    await rowsOf('SELECT id FROM ledger'),
  ];
  // No restored transaction may still hold a lock.
  await rowsOf('UPDATE account SET balance = balance');
  console.log(JSON.stringify({ balances: balances.flat(2), ledger: ledger.flat(2) }));
  await node.stop();
} else {
  const schema = [
    'CREATE TABLE account (balance)',
    'INSERT INTO account VALUES (1000)',
    'CREATE TABLE ledger (id)',
  ];
  if (mode === 'open') for (const group of groups) await migrate(node, schema, { group });
  console.log('serving');
  for (; ; await sleep(100)) {
    const [id, amount, other] = [randomUUID(), randomInt(1, 100), randomInt(groups.length)];
    console.log('started', id, Date.now());
    await node.transactions
      .run(async (transaction) => {
        for (const [at, group] of groups.toSpliced(other, 1).entries()) {
          const on = { participant: `shard-${group}` };
          await transaction.query('UPDATE account SET balance = balance + ?', [at ? amount : -amount], on);
          await transaction.query('INSERT INTO ledger VALUES (?)', [id], on);
        }
      })
      .then(
        () => console.log('acknowledged', id, Date.now()),
        (error) => console.log('failed', error.code),
      );
  }
}
