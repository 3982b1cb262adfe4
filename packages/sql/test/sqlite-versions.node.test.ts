import { toPromise } from '@cluster/core/support';
import { expect, it } from 'vitest';
import { storedReplicas } from './support/stored-replica.ts';

const { withAccount } = storedReplicas();
const refusal = { code: 'SQL_NODES_OUTDATED', message: expect.stringContaining('SQLite 3.53.0') as string };

async function besideOlderSqlite() {
  const replica = await withAccount('a', { worker: null });
  await replica.write(`CREATE TABLE parents (id INTEGER PRIMARY KEY); CREATE TABLE audit (entry); CREATE TABLE docs (a, b AS (json_array(a)) STORED);
    CREATE TABLE children (parent REFERENCES parents ON DELETE CASCADE);
    CREATE TRIGGER audited AFTER DELETE ON children BEGIN INSERT INTO audit VALUES (json_quote(old.parent)); END`);
  const { database } = replica;
  const { engine } = database.checksums;
  engine?.setMemberVersions?.([engine.version, 'SQLite 3.53.0']);
  return { database, engine };
}

it.each([
  'DELETE FROM accounts WHERE rowid IN (SELECT rowid FROM accounts WHERE EXISTS (SELECT 1 FROM audit) LIMIT -1 OFFSET 10)',
  'DELETE FROM accounts WHERE EXISTS (SELECT 1 FROM audit WHERE entry = text OR entry = 1)',
  "INSERT INTO accounts VALUES (JSON_OBJECT('a', 0.1 + 0.2))",
  'DELETE FROM accounts WHERE (text, rowid) IN (SELECT entry, 1 FROM audit)',
  "DELETE FROM accounts WHERE text = 'a' COLLATE NOCASE OR rowid = 1",
  'INSERT INTO accounts SELECT sum(entry) OVER () FROM audit',
  'INSERT INTO docs VALUES (0.1)',
  'DELETE FROM parents',
])('%s is refused until the replicas run one SQLite version', async (sql) => {
  const { database, engine } = await besideOlderSqlite();
  const inTransaction = (): Promise<unknown> =>
    toPromise((done) => database.transactions.rehearse([{ sql, params: [] }], done));
  await expect(database.admitWrite(sql)).rejects.toMatchObject(refusal);
  await expect(inTransaction()).rejects.toMatchObject(refusal);
  engine?.setMemberVersions?.([engine.version]);
  await database.admitWrite(sql);
  expect(await inTransaction()).toHaveLength(1);
});

it.each([
  "INSERT INTO accounts (text) VALUES ('json_object(1)'), (2)",
  'UPDATE accounts SET text = 1 WHERE coalesce(text, 0) < 5',
  'CREATE TABLE IF NOT EXISTS more (a)',
])('%s is accepted meanwhile', async (sql) => {
  const { database } = await besideOlderSqlite();
  await expect(database.admitWrite(sql)).resolves.toBeUndefined();
});
