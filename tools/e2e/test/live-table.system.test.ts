// The example `live-table` from the packed packages: a browser on each node stays equal to the table.
import { cpSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { type Child, freePorts, Remote, Supervisor } from '@cluster/programs';
import { expect, it, onTestFinished } from 'vitest';
import { executablePath, launch } from './chromium.ts';
import { commandPackages } from './command-processes.ts';
import { installPacked, packTimeoutMs, root } from './testing.ts';

const example = join(root, 'docs/examples/live-table/server.ts');

/** A gateway that changes the table all the time, with Drizzle's transactions. */
const writer = `
import { setTimeout as sleep } from 'node:timers/promises';
import { ClusterNetworkManager } from '@cluster/manager/node';
import { libsqlClient, sqlite } from '@cluster/sql';
import { eq } from 'drizzle-orm';
import { drizzle } from 'drizzle-orm/libsql';
import { migrate } from 'drizzle-orm/libsql/migrator';
import { integer, sqliteTable, text } from 'drizzle-orm/sqlite-core';
const options = { voters: [], join: process.argv.slice(2), database: sqlite({ dir: 'data/writer' }), queryTimeoutMs: 60_000 };
const node = await ClusterNetworkManager.create(options);
await node.start();
const db = drizzle({ client: libsqlClient(node) });
const tasks = sqliteTable('tasks', { id: integer().primaryKey(), title: text() });
let written = 0;
let writing;
async function write(run) {
  for (let n = 0; !run.isOver; n++, await sleep(5)) {
    const [id, other] = [(n * 7) % 50, (n * 11) % 50];
    const change = async (tx) => {
      await tx.insert(tasks).values({ id, title: '<b>ü' + Math.random() }).onConflictDoUpdate({ target: tasks.id, set: { title: 'again ' + n } });
      if (n % 3 === 0) await tx.delete(tasks).where(eq(tasks.id, other));
    };
    await (n % 4 === 0 ? db.transaction(change) : change(db)).then(() => written++, () => {});
  }
}
const methods = {
  start: () => void ((writing = {}).done = write(writing)),
  stop: () => ((writing.isOver = true), writing.done),
  written: () => written,
  leader: async () => (await node.status()).leaderId,
  migrate: () => migrate(db, { migrationsFolder: 'drizzle' }),
  rows: async () => (await node.query('SELECT * FROM tasks ORDER BY id', { rows: 'objects' })).rows,
};
process.on('message', async ({ id, method }) => process.send({ kind: 'reply', id, value: await methods[method]() }));`;

/** Drizzle changes a column by rebuilding its table. */
const migration = [
  'PRAGMA foreign_keys=OFF;',
  'CREATE TABLE __new_tasks (id integer PRIMARY KEY NOT NULL, title text NOT NULL, done integer DEFAULT 0);',
  'INSERT INTO __new_tasks (id, title) SELECT id, title FROM tasks;',
  'DROP TABLE tasks;',
  'ALTER TABLE __new_tasks RENAME TO tasks;',
  'PRAGMA foreign_keys=ON;',
].join('--> statement-breakpoint\n');

const patiently = { timeout: 120_000, interval: 100 };

it('has fewer than 60 lines', () => {
  expect(readFileSync(example, 'utf8').split('\n').length).toBeLessThan(60);
});

it.skipIf(executablePath === undefined)(
  'keeps browsers equal to the table through a leader kill, a rolling restart and a migration (skipped without Chromium)',
  { timeout: packTimeoutMs },
  async () => {
    const project = await installPacked(commandPackages, ['drizzle-orm', '@libsql/client', '@types/node']);
    const processes = Supervisor.isolated(project.directory);
    const browser = await launch();
    onTestFinished(async () => {
      await Promise.all([browser.close(), processes.killAll()]);
      project.remove();
    });
    const pathOf = (name: string): string => join(project.directory, name);
    cpSync(example, pathOf('server.ts'));
    writeFileSync(pathOf('writer.js'), writer);
    mkdirSync(pathOf('drizzle/meta'), { recursive: true });
    writeFileSync(pathOf('drizzle/meta/_journal.json'), '{ "entries": [{ "when": 1, "tag": "first" }] }');
    writeFileSync(pathOf('drizzle/first.sql'), migration);
    const strict =
      '--noEmit --strict --skipLibCheck --module nodenext --target esnext --types node server.ts';
    await processes.run(join(root, 'node_modules/.bin/tsc'), ...strict.split(' '));

    const ports = await freePorts(3, 2);
    const gossipOf = (port: number): string => `127.0.0.1:${port + 1}`;
    const nodes = new Map<number, Child>();
    const start = async (port: number): Promise<void> => {
      const addresses = [port, ...ports.filter((other) => other !== port)].map(gossipOf);
      const node = processes.start(`n${port}`, [process.execPath, 'server.ts', String(port), ...addresses]);
      nodes.set(port, node);
      await expect.poll(() => node.output, patiently).toContain('serving');
    };
    await Promise.all(ports.map(start));
    const app = new Remote(processes.startNode('writer', ['writer.js', ...ports.map(gossipOf)]));
    const pages = await Promise.all(
      ports.map(async (port) => {
        const page = await browser.newPage();
        await page.addInitScript(`
          window.resets = 0;
          window.EventSource = class extends EventSource {
            counted = this.addEventListener('message', ({ data }) => (resets += JSON.parse(data).filter(({ op }) => op === 'reset').length));
          };`);
        await page.goto(`http://127.0.0.1:${port}`);
        return page;
      }),
    );
    const resets = (): Promise<number[]> => Promise.all(pages.map((page) => page.evaluate<number>('resets')));
    const moreWrites = async (): Promise<void> => {
      const before = await app.call<number>('written');
      await expect.poll(() => app.call('written'), patiently).toBeGreaterThan(before + 30);
    };
    const expectEqualAfter = async (event: () => Promise<unknown>): Promise<unknown[]> => {
      await app.call('start');
      await moreWrites();
      await event();
      await moreWrites();
      await app.call('stop');
      const rows = await app.call<unknown[]>('rows');
      expect(rows.length).toBeGreaterThan(10);
      for (const page of pages) {
        const shown = async (): Promise<unknown> =>
          (JSON.parse((await page.textContent('pre')) || '[]') as { id: number }[]).toSorted(
            (a, b) => a.id - b.id,
          );
        await expect.poll(shown, patiently).toEqual(rows);
      }
      return rows;
    };

    const posted = await fetch(`http://127.0.0.1:${ports[1]}/tasks`, { method: 'POST', body: 'Buy milk' });
    expect(posted.status).toBe(204);
    await expect.poll(() => pages[0]?.textContent('pre'), patiently).toContain('Buy milk');
    await expectEqualAfter(moreWrites);
    const resetsAtFirst = await resets();

    await expectEqualAfter(async () => {
      const leader = Number((await app.call<string>('leader')).slice(1));
      await nodes.get(leader)?.stop('SIGKILL');
      await moreWrites();
      await start(leader);
    });
    await expectEqualAfter(async () => {
      for (const port of ports) {
        expect(await nodes.get(port)?.stop('SIGTERM')).toBe(0);
        await start(port);
        await moreWrites();
      }
    });
    // Each browser has resumed from its cursor, without a new copy.
    expect(await resets()).toEqual(resetsAtFirst);

    const migrated = await expectEqualAfter(() => app.call('migrate'));
    expect(migrated[0]).toMatchObject({ done: 0 });
    expect(await resets()).toEqual(resetsAtFirst.map((count) => count + 1));
  },
);
