/** TPC-B as pgbench runs it, at scale 1: three updates, a read and an insert. Every transaction updates the same branch. */
const accounts = 100_000;
const tellers = 10;

export const tpcbSchema = [
  'CREATE TABLE branches (id INTEGER PRIMARY KEY, balance INTEGER)',
  'CREATE TABLE tellers (id INTEGER PRIMARY KEY, balance INTEGER)',
  'CREATE TABLE accounts (id INTEGER PRIMARY KEY, balance INTEGER, filler TEXT)',
  'CREATE TABLE history (teller INTEGER, account INTEGER, delta INTEGER, at TEXT)',
  'INSERT INTO branches VALUES (1, 0)',
  `INSERT INTO accounts SELECT key, 0, printf('%84s', '') FROM json_each('${JSON.stringify(Array(accounts).fill(0))}')`,
  `INSERT INTO tellers SELECT id, 0 FROM accounts WHERE id < ${tellers}`,
];

/** The statements of one transaction, with random values. */
export function tpcbTransaction(): { sql: string; args: number[] }[] {
  const below = (limit: number): number => Math.floor(Math.random() * limit);
  const [account, teller, delta] = [below(accounts), below(tellers), below(10_001) - 5000];
  return [
    { sql: 'UPDATE accounts SET balance = balance + ? WHERE id = ?', args: [delta, account] },
    { sql: 'SELECT balance FROM accounts WHERE id = ?', args: [account] },
    { sql: 'UPDATE tellers SET balance = balance + ? WHERE id = ?', args: [delta, teller] },
    { sql: 'UPDATE branches SET balance = balance + ? WHERE id = 1', args: [delta] },
    { sql: 'INSERT INTO history VALUES (?, ?, ?, CURRENT_TIMESTAMP)', args: [teller, account, delta] },
  ];
}
