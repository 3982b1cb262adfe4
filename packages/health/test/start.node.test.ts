import dns from 'node:dns';
import { once } from 'node:events';
import { type AddressInfo, createServer, isIP } from 'node:net';
import { decodeTrace } from '@cluster/core';
import { toPromise } from '@cluster/core/support';
import { rejection, until } from '@cluster/sim/testing';
import { describe, expect, it, onTestFinished, vi } from 'vitest';
import type { Prober } from '../src/index.ts';
import { startHealth, tcpProber, watchHosts } from '../src/node.ts';

async function listen(): Promise<{ readonly port: number; close(): void }> {
  const server = createServer((socket) => socket.on('error', () => undefined).destroy());
  await once(server.listen(0, '127.0.0.1'), 'listening');
  onTestFinished(() => void server.close());
  return { port: (server.address() as AddressInfo).port, close: () => void server.close() };
}

const silent: Prober = { probe: () => undefined };

describe('startHealth', () => {
  it('measures a host, and logs why it went down', async () => {
    const server = await listen();
    const peer = `127.0.0.1:${server.port}`;
    const log = vi.fn<() => void>();
    const options = { hosts: [peer], jitter: 0, intervalMs: 60_000, timeoutMs: 30_000, retryMs: 1 };
    await using monitor = await startHealth({ ...options, trace: true }, { logger: { log } });
    await monitor.settled();
    expect(monitor.quality(peer)).toMatchObject({ samples: 1, averageMs: expect.any(Number) as number });
    server.close();
    monitor.probeNow(peer);
    await until(() => monitor.quality(peer)?.state === 'down');
    const error = expect.stringMatching(/HEALTH_UNREACHABLE.*ECONNREFUSED/) as string;
    expect(log.mock.calls).toEqual([
      ['info', 'path is up', { peer }],
      ['info', 'path is degraded', { peer }],
      ['info', 'health check failed', { peer, error }],
    ]);
    expect(JSON.stringify(decodeTrace(await monitor.dumpTrace()).records)).toContain('"to":"down"');
  });

  it('stops when its signal fires; the signal of a call ends only that call', async () => {
    const [start, call] = [new AbortController(), new AbortController()];
    const options = { hosts: ['any name'], intervalMs: 600_000, timeoutMs: 300_000, signal: start.signal };
    const monitor = await startHealth(
      { ...options, inspect: true },
      { prober: silent, sendTrain: () => undefined },
    );
    const calls = [monitor.settled(call), monitor.measureBandwidth('any name', call)].map(rejection);
    call.abort();
    expect(await Promise.all(calls)).toMatchObject([{ code: 'HEALTH_ABORTED' }, { code: 'HEALTH_ABORTED' }]);
    expect(monitor.inspectUrl).toMatch(/^http:\/\/127\.0\.0\.1:/);
    start.abort();
    expect(await monitor.events().next()).toMatchObject({ done: true });
    await monitor.stop();
    expect(monitor.inspectUrl).toBeNull();
    await expect(startHealth(options, { prober: silent })).rejects.toMatchObject({ code: 'HEALTH_ABORTED' });
  });

  it.each([
    [{ hosts: 'a' }, 'HEALTH_ARGUMENT_INVALID'],
    [{ hosts: ['a', 7] }, 'HEALTH_ARGUMENT_INVALID'],
    [{ hosts: ['a', 'b'], pathsMax: 1 }, 'HEALTH_CONFIG_INVALID'],
    [{ intervalMs: 0 }, 'HEALTH_CONFIG_INVALID'],
  ])('rejects %j', async (options, code) => {
    await expect(startHealth(options as object, { prober: silent })).rejects.toMatchObject({ code });
  });

  it.each(['db.internal', '127.0.0.1:0', ':5432', '::1:99999'])('rejects the host %s', (host) => {
    expect(() => watchHosts([host])).toThrow(/is not a valid host:port/);
  });
});

describe('TCP probes of host names', () => {
  /** Replaces DNS. The test ends each lookup, with an address or with a failure. */
  function manualDns(): {
    readonly pending: () => string[];
    readonly finish: (name: string, address: string | null) => void;
  } {
    type Callback = (error: Error | null, addresses?: dns.LookupAddress[]) => void;
    const lookups: { readonly name: string; readonly callback: Callback }[] = [];
    const lookup = (name: string, _options: unknown, callback: Callback): void =>
      void lookups.push({ name, callback });
    const spy = vi.spyOn(dns, 'lookup').mockImplementation(lookup as never);
    const finish = (name: string, address: string | null): void => {
      const [{ callback }] = lookups.splice(
        lookups.findIndex((one) => one.name === name),
        1,
      ) as [(typeof lookups)[0]];
      if (address === null)
        callback(Object.assign(new Error('getaddrinfo EAI_AGAIN'), { code: 'EAI_AGAIN' }));
      else callback(null, [{ address, family: isIP(address) }]);
    };
    onTestFinished(() => {
      for (const { name } of lookups.slice()) finish(name, null);
      spy.mockRestore();
    });
    return { pending: () => lookups.map(({ name }) => name), finish };
  }

  const succeeds = (prober: Prober, peer: string): Promise<boolean> =>
    toPromise((done) => prober.probe(peer, done)).then(
      () => true,
      () => false,
    );

  it('keep one lookup per name in flight, across ports and probers', async () => {
    const { pending } = manualDns();
    const probers = [tcpProber({ timeoutMs: 1 }), tcpProber({ timeoutMs: 1 })];
    for (let port = 1; port <= 10; port++)
      for (const prober of probers) expect(await succeeds(prober, `far.test:${port}`)).toBe(false);
    expect(pending()).toEqual(['far.test']);
  });

  it('succeed while a refresh is stuck, fail once it has failed, and then follow the new address', async () => {
    const peer = `near.test:${(await listen()).port}`;
    const { pending, finish } = manualDns();
    const prober = tcpProber({ timeoutMs: 30_000 });
    const probeWith = (address: string | null): Promise<boolean> => {
      const result = succeeds(prober, peer);
      finish('near.test', address);
      return result;
    };
    expect(await probeWith('127.0.0.1')).toBe(true);
    for (let i = 0; i < 5; i++) expect(await succeeds(prober, peer)).toBe(true);
    expect(pending()).toEqual(['near.test']);
    finish('near.test', null);
    expect(await probeWith(null)).toBe(false);
    expect(await probeWith('127.0.0.1')).toBe(true);
    // The server does not listen at the new address, which takes effect one probe later.
    expect(await probeWith('::1')).toBe(true);
    expect(await probeWith('::1')).toBe(false);
  });

  it('retry failed names one at a time, in turn', async () => {
    const { pending, finish } = manualDns();
    const prober = tcpProber({ timeoutMs: 1 });
    const names = ['a.test', 'b.test', 'c.test'];
    const probeAll = (): Promise<unknown> => Promise.all(names.map((name) => succeeds(prober, `${name}:1`)));
    await probeAll();
    for (const name of names) finish(name, null);
    for (const name of [...names, ...names]) {
      await probeAll();
      expect(pending()).toEqual([name]);
      finish(name, null);
    }
  });
});
