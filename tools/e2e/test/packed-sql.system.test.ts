// A database that does not find its worker script runs on the main thread, and returns the same rows. So this test watches what it starts.
import { mkdirSync, readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { installedFields, run } from '@cluster/release';
import { build } from 'esbuild';
import { afterAll, beforeAll, expect, it, onTestFinished } from 'vitest';
import { installPacked, packedRelease, packTimeoutMs, type Project, root } from './testing.ts';

const packages = 'core swim transport raft balancer health leases sessions transactions manager sql';

const program = (sql: string): string => `
import { subscribe } from 'node:diagnostics_channel';
import { syncBuiltinESMExports } from 'node:module';
import threads from 'node:worker_threads';
import { ClusterNetworkManager } from '@cluster/manager/node';
import { sqlite } from '${sql}';
import { serveSql } from '${sql}/server';
import '${sql}/internal';

const started = new Set();
subscribe('child_process', () => started.add('process'));
threads.Worker = class extends threads.Worker {
  constructor(script, options) {
    super(script, options);
    if (String(script) === import.meta.resolve('${sql}/worker')) started.add('thread');
  }
};
syncBuiltinESMExports();

const manager = await ClusterNetworkManager.create({ database: sqlite({ dir: 'data' }) });
await manager.start();
await manager.query('CREATE TABLE numbers (n INTEGER)');
await manager.query('INSERT INTO numbers VALUES (20), (22)');
// A recursion over more than 10,000 rows moves to a child process.
const { rows } = await manager.query(
  'WITH RECURSIVE c(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM c WHERE i < 50000) SELECT count(*), (SELECT sum(n) FROM numbers) FROM c',
);
const server = await serveSql(manager, { bind: '127.0.0.1:0', token: 'secret' });
await server.close();
await manager.stop();
console.log(JSON.stringify({ rows, started: [...started].toSorted() }));
`;

let single: Project;
beforeAll(async () => {
  single = await installPacked(packages.split(' '));
}, packTimeoutMs);
afterAll(() => single.remove());

async function expectWorkers({ directory }: Project, sql: string): Promise<void> {
  writeFileSync(join(directory, 'app.js'), program(sql));
  const printed = await run(process.execPath, ['app.js'], directory, { NODE_OPTIONS: '', NODE_PATH: '' });
  expect(JSON.parse(printed)).toEqual({ rows: [[50_000, 42]], started: ['process', 'thread'] });
}

it('the SQL package runs statements in worker threads and child processes', () =>
  expectWorkers(single, '@cluster/sql'));

it('the all-in-one package runs statements in worker threads and child processes', async () => {
  const project = await installPacked([], Object.keys(installedFields(root).dependencies ?? {}));
  onTestFinished(() => project.remove());
  const target = join(project.directory, 'node_modules/@cluster/manager');
  mkdirSync(target, { recursive: true });
  await run('tar', ['-xzf', (await packedRelease()).whole, '--strip-components=1'], target);
  await expectWorkers(project, '@cluster/manager/sql');
});

it('the SQL package has its code in a few files, with one copy of each module and no zod of its own', () => {
  const dist = join(single.directory, 'node_modules/@cluster/sql/dist');
  const files = readdirSync(dist, { recursive: true, encoding: 'utf8' }).filter((path) =>
    path.endsWith('.js'),
  );
  expect(files.length).toBeLessThan(25);
  const code = files.map((path) => readFileSync(join(dist, path), 'utf8')).join('\n');
  const modules = code.match(/(?<=^\/\/ )dist\/.*/gm) ?? [];
  expect(modules).toContain('dist/node/database.js');
  expect(modules).toEqual([...new Set(modules)]);
  expect(code).not.toMatch(/from ['"]zod['"]/);
});

it('a worker thread loads none of the code of the main thread', async () => {
  const { metafile } = await build({
    absWorkingDir: single.directory,
    entryPoints: ['@cluster/sql/worker'],
    bundle: true,
    platform: 'node',
    format: 'esm',
    ignoreAnnotations: true,
    metafile: true,
    write: false,
  });
  const loaded = Object.keys(metafile.inputs);
  expect(loaded.filter((path) => /zod|xstate/.test(path))).toEqual([]);
  const code = loaded.map((path) => readFileSync(join(single.directory, path), 'utf8')).join('\n');
  expect(code).toContain('// dist/node/threads/worker/serve.js');
  expect(code).not.toContain('// dist/node/threads/system-threads.js');
});
