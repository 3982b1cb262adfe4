// `tools/e2e/test/s3-store.system.test.ts` runs the conformance suite against a real S3 server.
import { once } from 'node:events';
import { mkdtempSync, readdirSync, rmSync, statSync, utimesSync, writeFileSync } from 'node:fs';
import { createServer, type RequestListener } from 'node:http';
import type { AddressInfo } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { inspect } from 'node:util';
import { describe, expect, it, onTestFinished, vi } from 'vitest';
import { describeStore, archiveStore } from '../../src/node/archive-store.ts';
import { storeRequest } from '../../src/node/archive-stores/store-request.ts';
import { type ArchiveStore, MemoryArchiveStore } from '../../src/recovery/archive/store.ts';
import { archiveStoreConformance } from '../archive-store-conformance.ts';
import { startCluster } from '../test-cluster.ts';

const one = Uint8Array.of(1);
const storeFailed = { code: 'MANAGER_BACKUP_STORE_FAILED' };
const failureOf = (call: Promise<unknown>): Promise<unknown> =>
  call.then(
    () => expect.unreachable(),
    (error: unknown) => error,
  );

function newPath(): string {
  const parent = mkdtempSync(join(tmpdir(), 'archive-'));
  onTestFinished(() => rmSync(parent, { recursive: true }));
  return join(parent, 'shop');
}

describe('the memory store', () => {
  archiveStoreConformance(() => new MemoryArchiveStore());
});

describe('the directory store', () => {
  archiveStoreConformance(() => archiveStore(newPath(), { create: true }));

  it.skipIf(process.platform === 'win32')('keeps other users out', async () => {
    const path = newPath();
    await (await archiveStore(path)).put('a/b', one, {});
    const modes = ['', 'a', 'a/b'].map((name) => statSync(join(path, name)).mode & 0o777);
    expect(modes).toEqual([0o700, 0o700, 0o600]);
  });

  it('deletes the temporary file of a crashed process, but not that of a running one', async () => {
    const path = newPath();
    const [store, parts] = [await archiveStore(path), join(path, '.parts')];
    await store.put('a', one, {});
    for (const name of ['crashed', 'running']) writeFileSync(join(parts, name), 'x');
    utimesSync(join(parts, 'crashed'), 1, 1);
    await store.put('b', one, {});
    await expect(store.put('a/under-a-file', one, {})).rejects.toMatchObject(storeFailed);
    expect(readdirSync(parts)).toEqual(['running']);
    expect((await Array.fromAsync(store.list('', {}))).toSorted()).toEqual(['a', 'b']);
  });

  it('does not take a mistyped path for an empty archive', async () => {
    const store = await archiveStore(newPath());
    await expect(Array.fromAsync(store.list('', {}))).rejects.toMatchObject(storeFailed);
  });

  it.each(['../a', '/a', 'a//b', 'a/', ''])('refuses the name "%s"', async (name) => {
    const store = await archiveStore(newPath());
    await expect(store.get(name, {})).rejects.toMatchObject({ code: 'MANAGER_ARGUMENT_INVALID' });
  });
});

it('a request that gets no response times out, and is cancelled', async () => {
  vi.useFakeTimers();
  onTestFinished(() => void vi.useRealTimers());
  const work = vi.fn<(signal: AbortSignal) => Promise<void>>(() => new Promise(() => undefined));
  const failure = failureOf(storeRequest('there', { action: 'delete', name: 'a' }, work));
  await vi.advanceTimersByTimeAsync(30_000);
  expect(await failure).toMatchObject({ message: 'Cannot delete there/a: no response within 30 s.' });
  expect(work.mock.lastCall?.[0].aborted).toBe(true);
});

describe('the S3 store', () => {
  const credentials = {
    AWS_ACCESS_KEY_ID: 'SECRETID',
    AWS_SECRET_ACCESS_KEY: 'SECRET/key',
    AWS_SESSION_TOKEN: 'SECRETtoken',
  };

  async function urlAt(respond: RequestListener): Promise<string> {
    const server = createServer(respond).listen(0, '127.0.0.1');
    onTestFinished(() => server.close().closeAllConnections());
    await once(server, 'listening');
    return `s3://bucket/shop?endpoint=http://127.0.0.1:${(server.address() as AddressInfo).port}`;
  }
  const storeAt = async (respond: RequestListener): Promise<ArchiveStore> =>
    archiveStore(await urlAt(respond), { env: credentials });
  const deny: RequestListener = ({ headers }, response) => {
    const quoted = `${headers.authorization} ${String(headers['x-amz-security-token'])}`;
    response.writeHead(403).end(`<Error><Code>AccessDenied</Code><Message>${quoted}</Message></Error>`);
  };
  const callsOf = (store: ArchiveStore): Promise<unknown>[] => [
    store.put('a', one, {}),
    Array.fromAsync(store.list('', {})),
    store.get('a', {}),
    store.delete('a', {}),
  ];

  it('keeps credentials out of its errors, although the server quotes them', async () => {
    const store = await storeAt(deny);
    const errors = await Promise.all(callsOf(store).map(failureOf));
    expect(errors[0]).toMatchObject({ message: 'Cannot put s3://bucket/shop/a: AccessDenied (HTTP 403).' });
    for (const error of errors) expect(error).toMatchObject(storeFailed);
    expect(inspect([errors, store], { depth: null, showHidden: true })).not.toContain('SECRET');
  });

  it("keeps them out of a node's log output, status, health, metrics and trace", async () => {
    for (const [name, value] of Object.entries(credentials)) vi.stubEnv(name, value);
    const [backups, logged] = [{ to: await urlAt(deny), everyMs: 100 }, [] as unknown[]];
    const logger = { log: (...line: unknown[]): void => void logged.push(line) };
    const cluster = await startCluster(['a'], (dataDir) => ({ backups, dataDir, logger }));
    const node = cluster.node('a');
    await node.propose(one);
    await expect.poll(async () => (await node.status()).backups?.problem).toContain('AccessDenied');
    const trace = await node.dumpTrace(undefined, { values: true });
    const said = [logged, await node.status(), await node.healthCheck(), node.prometheus(), trace];
    expect(JSON.stringify(logged)).toContain('AccessDenied');
    expect(JSON.stringify(said)).not.toContain('SECRET');
  });

  it('does not take any web server for a bucket', async () => {
    const store = await storeAt((_request, response) => response.end('<html></html>'));
    await expect(store.put('a', one, {})).rejects.toMatchObject(storeFailed);
    await expect(Array.fromAsync(store.list('', {}))).rejects.toMatchObject(storeFailed);
  });

  it('lists every page', async () => {
    const store = await storeAt(({ url = '' }, response) => {
      const page = Number(/continuation-token=(\d)/.exec(url)?.[1] ?? 0);
      const rest = `<IsTruncated>${page < 2}</IsTruncated><NextContinuationToken>${page + 1}</NextContinuationToken>`;
      response.end(
        `<ListBucketResult><Contents><Key>shop/${page}</Key></Contents>${rest}</ListBucketResult>`,
      );
    });
    expect(await Array.fromAsync(store.list('', {}))).toEqual(['0', '1', '2']);
  });

  it('fails for a truncated body', async () => {
    const store = await storeAt((_request, response) =>
      response.writeHead(200, { 'content-length': 100 }).write('part', () => response.destroy()),
    );
    await expect(store.get('a', {})).rejects.toMatchObject(storeFailed);
  });

  it('closes the connection of a cancelled request', async () => {
    const [caller, closed] = [new AbortController(), Promise.withResolvers<unknown>()];
    const store = await storeAt(({ socket }) => {
      socket.on('close', closed.resolve);
      caller.abort();
    });
    await expect(store.put('a', one, caller)).rejects.toMatchObject({ code: 'MANAGER_ABORTED' });
    await closed.promise;
  });

  it.each([
    ['s3://id:SECRET/key@bucket/shop', {}, 'Credentials belong in'],
    ['s3://bucket/shop?key=SECRET', {}, 'Credentials belong in'],
    ['s3://bucket/shop?endpoint=http://id:SECRET@127.0.0.1', {}, 'The S3 endpoint'],
    ['s3://bucket/shop', { AWS_ENDPOINT_URL: '127.0.0.1:9000' }, 'The S3 endpoint'],
    ['s3://bucket/shop', { AWS_ENDPOINT_URL: '' }, 'AWS_REGION'],
    ['s3://bucket/shop', { AWS_ACCESS_KEY_ID: '' }, 'AWS_ACCESS_KEY_ID'],
    ['https://id:SECRET@127.0.0.1/bucket', {}, 'must be a directory'],
    ['s3:/bucket', {}, 'must be a directory'],
    ['', {}, 'must be a directory'],
  ])('refuses "%s" with %o, and does not quote it', async (to, given, problem) => {
    const env = { ...credentials, AWS_ENDPOINT_URL: 'http://127.0.0.1', ...given };
    const error = await failureOf(archiveStore(to, { env }));
    expect(error).toMatchObject({
      code: 'MANAGER_CONFIG_INVALID',
      message: expect.stringContaining(problem) as string,
    });
    expect(inspect([error, describeStore(to)], { depth: null }).replaceAll('AWS_SECRET', '')).not.toContain(
      'SECRET',
    );
  });
});
