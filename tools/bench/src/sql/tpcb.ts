/** TPC-B as pgbench runs it: three updates, a read and an insert. The SQL is valid in SQLite and in PostgreSQL. */
const [branches, tellers, accounts] = [10, 100, 100_000];

export const tpcbSchema = [
  'CREATE TABLE branches (id INTEGER PRIMARY KEY, balance INTEGER)',
  'CREATE TABLE tellers (id INTEGER PRIMARY KEY, balance INTEGER)',
  'CREATE TABLE accounts (id INTEGER PRIMARY KEY, balance INTEGER, filler TEXT)',
  'CREATE TABLE history (teller INTEGER, branch INTEGER, account INTEGER, delta INTEGER, at TIMESTAMP)',
  `WITH RECURSIVE ids (id) AS (SELECT 0 UNION ALL SELECT id + 1 FROM ids WHERE id + 1 < ${accounts})
   INSERT INTO accounts SELECT id, 0, '${' '.repeat(84)}' FROM ids`,
  `INSERT INTO tellers SELECT id, 0 FROM accounts WHERE id < ${tellers}`,
  `INSERT INTO branches SELECT id, 0 FROM accounts WHERE id < ${branches}`,
];

/** One row, whose values are equal if every transaction was atomic. */
export const tpcbTotals = `SELECT
  (SELECT sum(balance) FROM branches), (SELECT sum(balance) FROM tellers), (SELECT sum(balance) FROM accounts),
  (SELECT coalesce(sum(delta), 0) FROM history)`;

export interface TpcbStatement {
  readonly sql: string;
  readonly args: number[];
}

/** A read by primary key. */
export const anyBalance = (): TpcbStatement => ({
  sql: 'SELECT balance FROM accounts WHERE id = ?',
  args: [Math.floor(Math.random() * accounts)],
});

/** The statements of one transaction, with random values. */
export function tpcbTransaction(): TpcbStatement[] {
  const below = (limit: number): number => Math.floor(Math.random() * limit);
  const [branch, teller, account, delta] = [
    below(branches),
    below(tellers),
    below(accounts),
    below(10_001) - 5000,
  ];
  return [
    { sql: 'UPDATE accounts SET balance = balance + ? WHERE id = ?', args: [delta, account] },
    { sql: 'SELECT balance FROM accounts WHERE id = ?', args: [account] },
    { sql: 'UPDATE tellers SET balance = balance + ? WHERE id = ?', args: [delta, teller] },
    { sql: 'UPDATE branches SET balance = balance + ? WHERE id = ?', args: [delta, branch] },
    {
      sql: 'INSERT INTO history VALUES (?, ?, ?, ?, CURRENT_TIMESTAMP)',
      args: [teller, branch, account, delta],
    },
  ];
}

/** What `libsqlClient()` and `@libsql/client` have in common. */
interface Client {
  batch(statements: TpcbStatement[], mode: 'write'): Promise<unknown>;
  transaction(
    mode: 'write',
  ): Promise<{ execute(statement: TpcbStatement): Promise<unknown>; commit(): Promise<void> }>;
}

/** The two ways to run one transaction. */
export interface TpcbWorks {
  readonly batch: () => Promise<unknown>;
  readonly transaction: () => Promise<unknown>;
}

export const tpcbOn = (client: Client): TpcbWorks => ({
  batch: () => client.batch(tpcbTransaction(), 'write'),
  transaction: async () => {
    const transaction = await client.transaction('write');
    for (const statement of tpcbTransaction()) await transaction.execute(statement);
    await transaction.commit();
  },
});
