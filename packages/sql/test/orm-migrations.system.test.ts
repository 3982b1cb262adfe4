// Kysely and MikroORM deploy twice: on three node processes behind a round-robin proxy, and on a local file.
import { type ChildProcess, fork } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { createClient } from '@libsql/client';
import { LibsqlDialect } from '@libsql/kysely-libsql';
import { EntitySchema } from '@mikro-orm/core';
import { MikroORM } from '@mikro-orm/libsql';
import { Kysely, sql } from 'kysely';
import { type Migration, Migrator } from 'kysely/migration';
import { afterAll, expect, it, vi } from 'vitest';
import type { NodeReport } from './killed-leaders.ts';

const dir = mkdtempSync(join(tmpdir(), 'sql-orm-migrations-'));
const children: ChildProcess[] = [];
afterAll(async () => {
  await Promise.all(children.map(kill));
  rmSync(dir, { recursive: true });
});

async function kill(child: ChildProcess): Promise<void> {
  if (child.kill('SIGKILL')) await once(child, 'exit');
}

async function start<Report>(
  program: string,
  ...args: string[]
): Promise<{ child: ChildProcess; report: Report }> {
  const execArgv = ['--conditions=@cluster/source', '--import', 'tsx'];
  const child = fork(join(import.meta.dirname, 'support', program), args, { execArgv });
  children.push(child);
  const [report] = (await once(child, 'message')) as [Report];
  const started = { child, report };
  child.on('message', (latest) => (started.report = latest as Report));
  return started;
}

interface Shop {
  customers: { id: number; name: string };
  orders: { customer: number };
}

/** @param beforeDrop runs in the middle of the second migration. */
async function deployKysely(url: string, version: 1 | 2, beforeDrop?: () => Promise<void>): Promise<void> {
  const db = new Kysely<Shop>({ dialect: new LibsqlDialect({ url }) });
  const migrations: Record<string, Migration> = {
    1: {
      async up({ schema }) {
        await schema
          .createTable('customers')
          .addColumn('id', 'integer', (id) => id.primaryKey())
          .addColumn('name', 'text')
          .execute();
        await schema
          .createTable('orders')
          .addColumn('customer', 'integer', (column) => column.references('customers.id').onDelete('cascade'))
          .execute();
      },
    },
    2: {
      async up(migrating) {
        const { schema } = migrating;
        await sql`PRAGMA foreign_keys = OFF`.execute(migrating);
        await schema
          .createTable('customers_new')
          .addColumn('id', 'integer', (id) => id.primaryKey())
          .addColumn('name', 'text', (name) => name.notNull())
          .execute();
        await sql`INSERT INTO customers_new SELECT * FROM customers`.execute(migrating);
        await beforeDrop?.();
        await schema.dropTable('customers').execute();
        await schema.alterTable('customers_new').renameTo('customers').execute();
        await sql`PRAGMA foreign_keys = ON`.execute(migrating);
      },
    },
  };
  const migrator = new Migrator({ db, provider: { getMigrations: async () => migrations } });
  expect((await migrator.migrateTo(String(version))).error).toBeUndefined();
  await db
    .insertInto('customers')
    .values({ id: version, name: `customer ${version}` })
    .execute();
  await db
    .insertInto('orders')
    .values([{ customer: version }, { customer: version }])
    .execute();
  await db.destroy();
}

interface Author {
  id: number;
  name: string;
}

async function deployMikroOrm(url: string, version: 1 | 2): Promise<void> {
  const id = { type: 'integer', primary: true } as const;
  const authors = new EntitySchema<Author>({
    name: 'Author',
    properties: { id, name: { type: 'string', nullable: version === 2 } },
  });
  const books = new EntitySchema<{ id: number; author: Author }>({
    name: 'Book',
    properties: { id, author: { kind: 'm:1', entity: () => authors, deleteRule: 'cascade' } },
  });
  // For a URL as `dbName`, MikroORM would create a directory.
  const orm = await MikroORM.init({
    entities: [authors, books],
    dbName: ':memory:',
    driverOptions: { url },
  });
  const migration = await orm.schema.getUpdateSchemaSQL({ dropTables: false });
  expect(migration.includes('drop table `author`')).toBe(version === 2);
  await orm.schema.execute(migration);
  const em = orm.em.fork();
  const author = em.create(authors, { id: version, name: `author ${version}` });
  for (let at = 0; at < 8; at++) em.create(books, { id: 10 * version + at, author });
  await em.flush();
  await orm.close();
}

/** The definition and the rows of every table. */
async function contentOf(url: string): Promise<Record<string, { definition: unknown; rows: unknown[] }>> {
  const client = createClient({ url });
  const content: Awaited<ReturnType<typeof contentOf>> = {};
  for (const table of (await client.execute("SELECT name, sql FROM sqlite_schema WHERE type = 'table'"))
    .rows) {
    const name = table['name'] as string;
    // Its other column is a timestamp.
    const { rows } = await client.execute(
      `SELECT ${name === 'kysely_migration' ? 'name' : '*'} FROM ${name} ORDER BY 1`,
    );
    content[name] = { definition: table['sql'], rows: rows.map((row) => Array.from(row)) };
  }
  client.close();
  return content;
}

it('keeps every row when ORMs change a column, although the leader is killed during a rebuild', async () => {
  const first = await start<NodeReport>('sql-node.ts', 'a', join(dir, 'a'));
  const others = ['b', 'c'].map((id) =>
    start<NodeReport>('sql-node.ts', id, join(dir, id), first.report.gossip),
  );
  const nodes = [first, ...(await Promise.all(others))];
  const { report: url } = await start<string>(
    'round-robin-proxy.ts',
    ...nodes.map(({ report }) => report.url),
  );
  const patience = { timeout: 60_000 };
  const leader = (): Promise<ChildProcess> =>
    vi.waitUntil(() => nodes.find(({ child, report }) => !child.killed && report.leads)?.child, patience);
  await leader();

  const file = `file:${join(dir, 'local.db')}`;
  for (const target of [file, url]) {
    await deployMikroOrm(target, 1);
    await deployMikroOrm(target, 2);
    await deployKysely(target, 1);
  }
  await deployKysely(file, 2);
  await deployKysely(url, 2, async () => {
    await kill(await leader());
    await leader();
  });

  const expected = await contentOf(file);
  expect([expected['book']?.rows.length, expected['orders']?.rows.length]).toEqual([16, 4]);
  expect(await contentOf(url)).toEqual(expected);
}, 240_000);
