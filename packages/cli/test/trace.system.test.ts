// `cluster trace` on three embedded managers, which fail one after another.
import {
  copyFileSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  statSync,
  writeFileSync,
} from 'node:fs';
import { basename, join } from 'node:path';
import { createGzip, gunzipSync, type Gzip, gzipSync } from 'node:zlib';
import { decodeTrace, diskError, encodeTrace } from '@cluster/core';
import { traceHeader } from '@cluster/core/internal';
import { askRunning, type ClusterNetworkManager, saveCrashTrace } from '@cluster/manager/node';
import { TestCluster } from '@cluster/manager/testing/cluster';
import { WriteAheadLog } from '@cluster/raft';
import { sqlite } from '@cluster/sql';
import { afterAll, beforeAll, expect, it, onTestFinished, vi } from 'vitest';
import { runCli } from '../src/node/program.ts';

const testCluster = new TestCluster((dataDir, nodeId) => ({
  dataDir,
  database: sqlite({ dir: join(dataDir, 'sql') }),
  queryTimeoutMs: 60_000,
  ...(nodeId === 'a' && { admin: { bind: '127.0.0.1:0' } }),
}));
const node = (id: string): ClusterNetworkManager => testCluster.node(id);
const textOf = (path = ''): string => gunzipSync(readFileSync(path)).toString();
const patiently = { timeout: 60_000, interval: 200 };

async function cluster(...args: string[]): Promise<{ code: number; out: string; err: string }> {
  const result = { out: '', err: '' };
  const to = (stream: 'out' | 'err') => (text: string) => void (result[stream] += text);
  return {
    code: await runCli(args, { out: to('out'), err: to('err'), terminal: null, colour: false }),
    ...result,
  };
}

interface Collected {
  readonly directory: string;
  readonly files: readonly string[];
  readonly problems: readonly object[];
}

async function trace(id: string, timeout = '60'): Promise<Collected & { readonly names: readonly string[] }> {
  const directory = mkdtempSync(testCluster.path('out-'));
  const { code, out, err } = await cluster(
    'trace',
    directory,
    '--data',
    testCluster.path(id),
    '--json',
    '--timeout',
    timeout,
  );
  if (code !== 0) throw new Error(err);
  const collected = JSON.parse(out) as Collected;
  return {
    ...collected,
    names: collected.files.map((file) => basename(file).replace(/(-\d.*)?\.cltrace\.gz/, '')),
  };
}

beforeAll(async () => {
  await testCluster.start(['a', 'b', 'c']);
  await node('a').query("CREATE TABLE t AS SELECT 'secret!secret!secret!secret!' AS a");
  await node('a').backup(testCluster.path('backup'));
});
afterAll(() => testCluster.stop());

it('saves the status and the redacted trace of every node, for their owner only', async () => {
  const { directory, files, names, problems } = await trace('a');
  expect([names, problems]).toEqual([['a', 'b', 'c'], []]);
  const secret = new RegExp(`secret!|${btoa('secret')}`);
  expect(await node('a').dumpTrace(undefined, { values: true })).toMatch(secret);
  for (const [at, file] of files.entries()) {
    expect(decodeTrace(textOf(file)).records.at(-1)).toMatchObject({ node: names[at] });
    expect(textOf(file)).not.toMatch(secret);
    expect(statSync(file).mode & 0o777).toBe(0o600);
  }
  expect(readFileSync(join(directory, 'status.json'), 'utf8')).toContain('"nodeId": "a"');
  expect(await cluster('trace', directory, '--data', testCluster.path('a'))).toMatchObject({ code: 2 });
});

it('all nodes have the same hash of a lock name, which --hash prints', async () => {
  for (const id of ['b', 'c']) await (await node(id).locks.acquire('user:ann')).release();
  const { out } = await cluster('trace', '--hash', 'user:ann', '--data', testCluster.path('a'));
  expect(out).toMatch(/^#[\da-f]{12}\n$/);
  for (const file of (await trace('a')).files.slice(1)) {
    expect(textOf(file)).toContain(`"name":"${out.trim()}"`);
    expect(textOf(file)).not.toContain('user:ann');
  }
});

it('redacts a trace that 0.10 has saved, and omits one that it cannot read', async () => {
  const input = { type: 'WANTED', claim: '1', name: 'user:ann' };
  const step = {
    kind: 'step',
    seq: 1,
    t: 0,
    node: 'c',
    core: 'claims',
    cause: null,
    machines: [],
    effects: [],
  } as const;
  const path = saveCrashTrace(node('c'), new Error('boom')) as string;
  onTestFinished(() => rmSync(path));
  writeFileSync(path, gzipSync(encodeTrace([traceHeader(), { ...step, input }])));
  const { files, names } = await trace('a');
  expect(decodeTrace(textOf(files[names.indexOf('c-failure')])).records).toEqual([
    { ...step, input: { ...input, name: expect.stringMatching(/^#[\da-f]{12}$/) } },
  ]);
  writeFileSync(path, gzipSync('user:ann\n'));
  expect(await trace('a')).toMatchObject({
    names: ['a', 'b', 'c'],
    problems: [{ nodeId: 'c', reason: expect.stringContaining('TRACE_UNREADABLE') }],
  });
});

it('serves no trace on the admin port, and no other file to a peer', async () => {
  const url = `http://127.0.0.1:${node('a').adminAddress?.port}/trace`;
  expect([(await fetch(url)).status, (await fetch(url, { method: 'POST' })).status]).toEqual([404, 405]);
  const request = { nodeId: 'b', file: '../identity.json', offset: 0, timeoutMs: 60_000 };
  await expect(askRunning(testCluster.path('a'), '/trace', request)).rejects.toThrow('no trace named');
});

it('a node keeps responding while it encodes its trace, and the command waits for it', async () => {
  const request = { nodeId: 'b', offset: 0, timeoutMs: 60_000 };
  const ask = async (file: string | null): Promise<{ files: [string]; isPending: boolean }> =>
    JSON.parse(await askRunning(testCluster.path('a'), '/trace', { ...request, file }));
  const end = vi.spyOn(Object.getPrototypeOf(createGzip()) as Gzip, 'end').mockReturnThis();
  expect(await ask((await ask(null)).files[0])).toMatchObject({ isPending: true });
  const collecting = trace('a');
  await expect.poll(() => end.mock.contexts.length, patiently).toBe(3);
  await ask((await ask(null)).files[0]);
  const streams = [...end.mock.contexts] as Gzip[];
  end.mockRestore();
  for (const stream of streams) stream.end();
  for (const file of (await collecting).files) expect(textOf(file)).toContain('"kind":"step"');
});

it('collects a crash trace from a running, a stopped and a restarted node', async () => {
  saveCrashTrace(node('b'), new TypeError('boom'));
  const [saved] = readdirSync(testCluster.path('b/traces')) as [string];
  copyFileSync(
    testCluster.path('b/traces', saved),
    testCluster.path('b/traces', saved.replace(/^\d+/, '2001')),
  );
  const running = await trace('a');
  expect(running.names).toEqual(['a', 'b-failure', 'b', 'c']);
  expect(readdirSync(join(running.directory, 'older'))).toHaveLength(1);
  const bind = `127.0.0.1:${node('b').gossipAddress.port}`;
  await node('b').stop();
  expect(await trace('b')).toMatchObject({ names: ['b-failure'], problems: [{ nodeId: 'b' }] });
  await testCluster.join('b', { bind });
  await expect.poll(async () => (await trace('a')).names, patiently).toEqual(['a', 'b-failure', 'b', 'c']);
  expect(decodeTrace(textOf((await trace('a')).files[1])).records.at(-1)).toMatchObject({
    input: { code: 'UNCAUGHT_EXCEPTION', reason: 'TypeError: (4 characters)' },
  });
});

it('works without a quorum, and names the nodes that it cannot reach', async () => {
  await Promise.all([node('b').stop(), node('c').stop()]);
  expect(await trace('a', '3')).toMatchObject({ names: ['a'], problems: [{ nodeId: 'b' }, { nodeId: 'c' }] });
  expect(await cluster('trace', testCluster.path('none'), '--data', testCluster.path('c'))).toMatchObject({
    code: 1,
  });
});

it('a node saves its trace before it reports a failure, and a restore leaves that in place', async () => {
  await testCluster.startNode('d', { voters: ['d'] });
  await node('d').query('CREATE TABLE t (a)');
  const dataDir = testCluster.path('d');
  const saved = new Promise((resolve) => {
    node('d').onEvent(({ type }) => {
      if (type === 'LogFailed') resolve(readdirSync(dataDir));
    });
  });
  const write = vi
    .spyOn(WriteAheadLog.prototype, 'write')
    .mockImplementation((_group, _write, done) =>
      done({ ok: false, error: diskError('DISK_IO', 'Cannot sync the file (EIO).') }),
    );
  node('d')
    .query('INSERT INTO t VALUES (1)')
    .catch(() => undefined);
  expect(await saved).toContain('traces');
  await node('d').stop();
  write.mockRestore();
  expect(textOf((await trace('d')).files[0])).toMatch(/"type":"FAILED".*EIO/);

  for (const name of readdirSync(dataDir))
    if (name !== 'traces') rmSync(join(dataDir, name), { recursive: true });
  const restored = await cluster(
    'restore',
    testCluster.path('backup'),
    dataDir,
    '--id',
    'd',
    '--voters',
    'd',
  );
  expect(restored).toMatchObject({ code: 0 });
  expect(readdirSync(join(dataDir, 'traces'))).toHaveLength(1);
});
