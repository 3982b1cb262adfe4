/**
 * A typical workload of programs, each with a different client from npm, while nodes die. Each transaction has a number, and is
 * applied exactly once: the number is the key of a row that it inserts. A program retries a transaction whose outcome is unknown,
 * and a duplicate key shows that it had committed.
 */
import { setTimeout as sleep } from 'node:timers/promises';
import { brokenConstraint } from '@cluster/core';
import { createClient } from '@libsql/client';
import { LibsqlDialect } from '@libsql/kysely-libsql';
import { PrismaLibSql } from '@prisma/adapter-libsql';
import { sql as drizzleSql } from 'drizzle-orm';
import { drizzle } from 'drizzle-orm/libsql';
import { Kysely, sql as kyselySql } from 'kysely';

export const schema = `
  CREATE TABLE accounts (name TEXT PRIMARY KEY, balance INTEGER);
  INSERT INTO accounts VALUES ('paid', 0), ('received', 0);
  CREATE TABLE transfers (id INTEGER PRIMARY KEY, program TEXT, number INTEGER, UNIQUE (program, number))`;

/** What is wrong with the data; the result of this query has to be empty. */
export const faults = `
  SELECT 'a transfer is half done', name, balance, (SELECT count(*) FROM transfers) FROM accounts
  WHERE abs(balance) <> (SELECT count(*) FROM transfers)`;

type Run = (sql: string) => Promise<unknown>;

/** One transfer, as three statements and a query between them. */
async function transfer(run: Run, program: string, number: number): Promise<void> {
  await run("UPDATE accounts SET balance = balance - 1 WHERE name = 'paid'");
  await run(`INSERT INTO transfers (program, number) VALUES ('${program}', ${number})`);
  await run('SELECT count(*) FROM transfers');
  await run("UPDATE accounts SET balance = balance + 1 WHERE name = 'received'");
}

/** Runs a body in a transaction of one client. */
type InTransaction = (url: string, body: (run: Run) => Promise<void>) => Promise<void>;

const clients: Readonly<Record<string, InTransaction>> = {
  libsql: async (url, body) => {
    const client = createClient({ url });
    const transaction = await client.transaction('write');
    try {
      await body((sql) => transaction.execute(sql));
      await transaction.commit();
    } finally {
      client.close();
    }
  },
  drizzle: async (url, body) => {
    const client = createClient({ url });
    try {
      await drizzle({ client }).transaction((transaction) =>
        body((sql) => transaction.run(drizzleSql.raw(sql))),
      );
    } finally {
      client.close();
    }
  },
  kysely: async (url, body) => {
    const db = new Kysely({ dialect: new LibsqlDialect({ url }) });
    try {
      await db.transaction().execute((transaction) => body((sql) => kyselySql.raw(sql).execute(transaction)));
    } finally {
      await db.destroy();
    }
  },
  prisma: async (url, body) => {
    const adapter = await new PrismaLibSql({ url }).connect();
    try {
      const transaction = await adapter.startTransaction();
      await body((sql) => transaction.queryRaw({ sql, args: [], argTypes: [] }));
      await transaction.commit();
    } finally {
      await adapter.dispose();
    }
  },
};

/** An ORM may wrap the error as its `cause`. */
const causesOf = (error: unknown): readonly Error[] =>
  error instanceof Error ? [error, ...causesOf(error.cause)] : [];

const isDuplicate = (error: unknown): boolean =>
  causesOf(error).some((cause) => brokenConstraint(cause)?.table === 'transfers');

/** The server promises that nothing was applied. */
const isBusy = (error: unknown): boolean =>
  causesOf(error).some((cause) => 'code' in cause && cause.code === 'SQLITE_BUSY');

/** Far more than a leader election takes. */
const attemptsMax = 1000;

export interface EverydayWork {
  /** How many transfers each program knows to have committed. */
  readonly done: Readonly<Record<string, number>>;
  /** The errors after which the programs had to retry a transfer, and their counts. */
  readonly repeated: ReadonlyMap<string, number>;
}

/**
 * @param urls the current servers. A program fails over to the next one after an error.
 * @param isOver checked before each transfer.
 * @throws Error if a transfer keeps failing, or has committed although its program was told that it had not.
 */
export async function workEveryday(
  urls: () => readonly string[],
  isOver: (done: number) => boolean,
): Promise<EverydayWork> {
  const done: Record<string, number> = {};
  const repeated = new Map<string, number>();
  const work = async ([program, inTransaction]: [string, InTransaction], at: number): Promise<void> => {
    let server = at;
    for (let number = 1; !isOver(number - 1); number++) {
      let isInDoubt = false;
      for (let attempt = 1; ; attempt++) {
        const all = urls();
        let isCommitting = false;
        try {
          await inTransaction(all[server % all.length] ?? '', async (statement) => {
            await transfer(statement, program, number);
            isCommitting = true;
          });
          break;
        } catch (error) {
          const what = `Transfer ${number} of ${program}`;
          if (isDuplicate(error)) {
            if (isInDoubt) break;
            throw new Error(`${what} has committed, but no commit had an unknown outcome.`, { cause: error });
          }
          if (attempt === attemptsMax) throw new Error(`${what} failed ${attempt} times.`, { cause: error });
          isInDoubt ||= isCommitting && !isBusy(error);
          const text = (error as Error).message.replaceAll(/\d[\w.]*/g, '…').slice(0, 160);
          repeated.set(text, (repeated.get(text) ?? 0) + 1);
          server++;
          await sleep(20);
        }
      }
      done[program] = number;
    }
  };
  await Promise.all(Object.entries(clients).map(work));
  return { done, repeated };
}
