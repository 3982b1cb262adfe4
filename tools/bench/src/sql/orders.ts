/**
 * An indexed join of three tables, as an ORM sends it: a user's ten newest orders with their items. The SQL is valid in SQLite and in
 * PostgreSQL.
 */
const users = 5000;

/** It takes its numbers from the accounts of TPC-B. */
export const ordersSchema = [
  'CREATE TABLE users (id INTEGER PRIMARY KEY, name TEXT)',
  'CREATE TABLE orders (id INTEGER PRIMARY KEY, user_id INTEGER, total INTEGER, created INTEGER)',
  'CREATE TABLE items (id INTEGER PRIMARY KEY, order_id INTEGER, title TEXT)',
  `INSERT INTO users SELECT id, 'user ' || id FROM accounts WHERE id < ${users}`,
  `INSERT INTO orders SELECT id, id * 7919 % ${users}, id % 977, id FROM accounts`,
  "INSERT INTO items SELECT id, id, 'item ' || id FROM accounts",
  'CREATE INDEX orders_user ON orders (user_id, created)',
  'CREATE INDEX items_order ON items (order_id)',
  'ANALYZE',
];

export const ordersJoin = `SELECT u.name, o.id, o.total, i.title FROM users u JOIN orders o ON o.user_id = u.id JOIN items i ON i.order_id = o.id
  WHERE u.id = ? ORDER BY o.created DESC LIMIT 10`;

export const anyUser = (): number => Math.floor(Math.random() * users);

export const line = { sql: 'INSERT INTO lines VALUES (?, ?)', args: [1, 'a line of an invoice'] };
