import { AsyncLocalStorage } from 'node:async_hooks';
import { execFile } from 'node:child_process';
import { X509Certificate } from 'node:crypto';
import { chmod, mkdir, mkdtemp, readdir, rm, stat, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { decodeTrace, type Logger } from '@cluster/core';
import { startTransport } from '@cluster/transport/node';
import { afterEach, beforeEach, describe, expect, it, vi } from 'vitest';
import { createAuthority, issueNodeCertificate } from '../src/node/certificate-authority.ts';
import { developmentSecrets } from '../src/node/development-ca.ts';

const tls = 'development';
const yearMs = 365 * 86_400_000;
const one = Uint8Array.of(1);
const patient = { timeoutMs: 30_000 };
let cache: string;

beforeEach(async () => {
  cache = await mkdtemp(join(tmpdir(), 'transport-start-'));
  vi.stubEnv('XDG_CACHE_HOME', cache);
});
afterEach(async () => {
  vi.unstubAllEnvs();
  await rm(cache, { recursive: true, force: true });
});

async function startEcho(nodeId: string): ReturnType<typeof startTransport> {
  const transport = await startTransport({ nodeId, tls });
  transport.handle(64, (bytes) => bytes);
  return transport;
}

describe('development certificates', () => {
  it('are shared by separate processes', { timeout: 60_000 }, async () => {
    await using server = await startEcho('n2');
    const program = `
      import { startTransport } from '@cluster/transport/node';
      const n1 = await startTransport({ nodeId: 'n1', tls: 'development', peers: { n2: '127.0.0.1:${server.local.port}' } });
      console.log((await n1.request('n2', 64, Uint8Array.of(7), { timeoutMs: 30000 }))[0]);
      await n1.stop();`;
    const flags = ['--import=tsx', '--conditions=@cluster/source', '--input-type=module', '-e', program];
    const { stdout } = await promisify(execFile)(process.execPath, flags, { cwd: import.meta.dirname });
    expect(stdout.trim()).toBe('7');
  });

  it('are still valid after eleven years', async () => {
    const past = vi.spyOn(Date, 'now').mockReturnValue(Date.now() - 11 * yearMs);
    await using server = await startEcho('n2').finally(() => past.mockRestore());
    await using n1 = await startTransport({ nodeId: 'n1', tls, peers: { n2: server.local } });
    expect(await n1.request('n2', 64, one, patient)).toEqual(one);
  });

  it.each([
    ['is still valid', 1],
    ['has expired', -1],
  ])('keep the keys of an older release whose CA %s', async (_, yearsLeft) => {
    const validity = { notBefore: new Date(0), notAfter: new Date(Date.now() + yearsLeft * yearMs) };
    const stored = { authority: await createAuthority(validity), gossipKey: 'a2V5' };
    await mkdir(join(cache, 'cluster'));
    await writeFile(join(cache, 'cluster', 'development-authority.json'), JSON.stringify(stored), {
      mode: 0o600,
    });
    const { authority, gossipKey } = await developmentSecrets();
    expect([authority.key, gossipKey]).toEqual([stored.authority.key, stored.gossipKey]);
    expect(new X509Certificate(authority.cert).validTo).toBe('Dec 31 23:59:59 9999 GMT');
    const identity = { clusterName: 'development', nodeId: 'n1', bind: null };
    const ofOlderRelease = yearsLeft > 0 ? await issueNodeCertificate(stored.authority, identity) : tls;
    await using server = await startEcho('n2');
    await using n1 = await startTransport({ ...identity, tls: ofOlderRelease, peers: { n2: server.local } });
    expect(await n1.request('n2', 64, one, patient)).toEqual(one);
  });

  it('of another user are rejected', async () => {
    await using server = await startEcho('n2');
    vi.stubEnv('XDG_CACHE_HOME', join(cache, 'other'));
    await using other = await startTransport({ nodeId: 'n1', tls, peers: { n2: server.local } });
    await expect(other.request('n2', 64, one, patient)).rejects.toMatchObject({
      code: 'TRANSPORT_CERTIFICATE_UNTRUSTED',
    });
  });

  it.each([{ bind: '0.0.0.0:0' }, { bind: '[::]:0' }, { peers: { n2: '127.example.invalid:7000' } }])(
    'are refused for %j',
    async (options) => {
      // The aborted signal ensures that nothing is bound even if the check is broken.
      const signal = AbortSignal.abort();
      await expect(startTransport({ nodeId: 'n1', tls, signal, ...options })).rejects.toThrow(
        /only on loopback/,
      );
    },
  );

  it('come from one private CA, even when many callers create it concurrently', async () => {
    const at = join(cache, 'cluster');
    const all = await Promise.all(Array.from({ length: 8 }, () => developmentSecrets(at)));
    expect(all).toEqual(Array.from(all, () => all[0]));
    expect(await developmentSecrets(at)).toEqual(all[0]);
    expect(await readdir(at)).toEqual(['development-authority.json']);
    expect((await stat(at)).mode & 0o777).toBe(0o700);
    expect((await stat(join(at, 'development-authority.json'))).mode & 0o777).toBe(0o600);
  });

  it('are not issued from a file that others can read, or that is corrupt', async () => {
    await developmentSecrets(cache);
    const file = join(cache, 'development-authority.json');
    await chmod(file, 0o644);
    await expect(developmentSecrets(cache)).rejects.toMatchObject({ code: 'TRANSPORT_AUTHORITY_UNREADABLE' });
    await chmod(file, 0o600);
    await writeFile(file, '{}');
    await expect(developmentSecrets(cache)).rejects.toMatchObject({ code: 'TRANSPORT_AUTHORITY_UNREADABLE' });
  });
});

describe('a static address list', () => {
  it('supplies the listen address, and is the fallback of a directory', async () => {
    await using n2 = await startEcho('n2');
    await using n3 = await startEcho('n3');
    const peers = { n1: `127.0.0.2:${n2.local.port}`, n2: n2.local };
    const directory = { lookup: (id: string) => (id === 'n3' ? n3.local : undefined) };
    await using n1 = await startTransport({ nodeId: 'n1', tls, peers }, { directory });
    expect(n1.local).toEqual({ host: '127.0.0.2', port: n2.local.port });
    for (const to of ['n2', 'n3']) expect(await n1.request(to, 64, one, patient)).toEqual(one);
    await expect(n1.request('toString', 64, one)).rejects.toMatchObject({ code: 'TRANSPORT_PEER_UNKNOWN' });
  });

  it.each(['127.0.0.1', '127.0.0.1:0', '127.0.0.1:70000', 7000])('rejects the address %j', async (n2) => {
    const started = startTransport({ nodeId: 'n1', tls, peers: { n2: n2 as string } });
    await expect(started).rejects.toMatchObject({
      code: 'TRANSPORT_CONFIG_INVALID',
      message: expect.stringContaining('peers.n2'),
    });
  });
});

describe('the conventions of a start function', () => {
  it('aborts the start with the signal', async () => {
    const controller = new AbortController();
    const started = startTransport({ nodeId: 'n1', tls, signal: controller.signal });
    controller.abort();
    await expect(started).rejects.toMatchObject({ name: 'AbortError', code: 'TRANSPORT_ABORTED' });
  });

  it('stops the transport when the signal fires later, and frees the port', async () => {
    const controller = new AbortController();
    const first = await startTransport({ nodeId: 'n1', tls, signal: controller.signal });
    const events = first.events();
    controller.abort();
    expect(await events.next()).toMatchObject({ done: true });
    await using second = await startTransport({ nodeId: 'n1', tls, bind: first.local });
    expect(second.local).toEqual(first.local);
  });

  it('records a trace on request, and closes the inspection server', async () => {
    await using n2 = await startEcho('n2');
    await expect(n2.dumpTrace()).rejects.toMatchObject({ code: 'TRACE_DISABLED' });
    const n1 = await startTransport({ nodeId: 'n1', tls, inspect: true, peers: { n2: n2.local } });
    await n1.request('n2', 64, one, patient);
    expect(n1.inspectUrl).toMatch(/^http:\/\/127\.0\.0\.1:/);
    await n1.stop();
    expect(n1.inspectUrl).toBeNull();
    expect(JSON.stringify(decodeTrace(await n1.dumpTrace()))).toContain('transport.connection');
  });

  it('does not show handlers the async context of the call that opened the connection', async () => {
    const user = new AsyncLocalStorage<string>();
    await using n2 = await startEcho('n2');
    await using n1 = await startTransport({ nodeId: 'n1', tls, peers: { n2: n2.local } });
    const seen: unknown[] = [];
    n1.handle(64, () => void seen.push(user.getStore()));
    await user.run('alice', () => n1.request('n2', 64, one, patient));
    await n2.request('n1', 64, one, patient);
    user.disable();
    expect(seen).toEqual([undefined]);
  });

  it.each<[string, () => never]>([
    ['throw', () => JSON.parse('{') as never],
    ['reject', () => Promise.reject(new Error('down')) as never],
  ])('logs callbacks that %s, and keeps running', async (_how, fail) => {
    const logged = new Set<string>();
    const logger: Logger = {
      log: (level, message) => {
        if (level === 'error') logged.add(message);
      },
    };
    await using n2 = await startTransport({ nodeId: 'n2', tls }, { logger });
    n2.handle(64, (bytes) => bytes, { compress: fail });
    const gone = await startEcho('gone');
    await gone.stop();
    const addresses = new Map([n2, gone].map((node, i) => [i === 0 ? 'n2' : 'gone', node.local]));
    const directory = { lookup: (id: string) => addresses.get(id) ?? fail(), missed: fail };
    await using n1 = await startTransport({ nodeId: 'n1', tls }, { logger, directory });
    n1.onEvent(fail);
    await expect(n1.request('n3', 64, one)).rejects.toMatchObject({ code: 'TRANSPORT_PEER_UNKNOWN' });
    await expect(n1.request('gone', 64, one, patient)).rejects.toMatchObject({ retry: 'safe' });
    expect(await n1.request('n2', 64, one, patient)).toEqual(one);
    expect([...logged].toSorted()).toEqual([
      'compress callback threw',
      'directory.lookup threw',
      'directory.missed threw',
      'event listener threw',
    ]);
  });
});
