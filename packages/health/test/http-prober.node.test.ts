import { once } from 'node:events';
import { createServer, type RequestListener } from 'node:http';
import type { AddressInfo } from 'node:net';
import { MetricsRegistry } from '@cluster/core';
import { toPromise } from '@cluster/core/support';
import { rejection, until } from '@cluster/sim/testing';
import { describe, expect, it, onTestFinished, vi } from 'vitest';
import type { Prober } from '../src/index.ts';
import { httpProber, type HttpProberOptions, startHealth } from '../src/node.ts';

async function serve(listener: RequestListener): Promise<string> {
  const server = createServer(listener).listen(0, '127.0.0.1');
  await once(server, 'listening');
  onTestFinished(() => server.close().closeAllConnections());
  return `127.0.0.1:${(server.address() as AddressInfo).port}`;
}

const probe = (peer: string, options: HttpProberOptions = {}): Promise<unknown> =>
  toPromise((done) => httpProber({ timeoutMs: 60_000, ...options }).probe(peer, done));

describe('httpProber', () => {
  it('requests the URL, or the given path with the given headers', async () => {
    const seen: unknown[] = [];
    const host = await serve(({ url, headers }, response) => {
      seen.push([url, headers.authorization]);
      response.end();
    });
    expect(await probe(`http://${host}/api?x=1`)).toBeGreaterThan(0);
    await probe(host);
    await probe(`http://${host}/api`, { path: '/healthz', headers: { authorization: 'token' } });
    expect(seen).toEqual([
      ['/api?x=1', undefined],
      ['/', undefined],
      ['/healthz', 'token'],
    ]);
  });

  it("takes the monitor's timeout unless it has its own", async () => {
    const silent = await serve(() => undefined);
    const timeoutOf = (options: HttpProberOptions, monitorMs: number): Promise<unknown> =>
      rejection(toPromise((done) => httpProber(options).probe(silent, done, 1, monitorMs)));
    expect(String(await timeoutOf({}, 20))).toContain('after 20 ms');
    expect(String(await timeoutOf({ timeoutMs: 10 }, 20))).toContain('after 10 ms');
    const probe = vi.fn<Prober['probe']>();
    const monitor = await startHealth({ hosts: [silent], timeoutMs: 3000 }, { prober: { probe } });
    onTestFinished(() => monitor.stop());
    await until(() => probe.mock.calls.length > 0);
    expect(probe.mock.calls[0]?.[3]).toBe(3000);
  });

  it('accepts a redirect without following it, and an endless body', async () => {
    const redirect = await serve((_, response) => response.writeHead(302, { location: '/' }).end());
    const endless = await serve((_, response) => response.write(Buffer.alloc(100_000)));
    for (const host of [redirect, endless]) expect(await probe(host)).toBeGreaterThan(0);
  });

  it.each<[string, RequestListener, HttpProberOptions?]>([
    ['status 503', (_, response) => response.writeHead(503).end()],
    ['body was truncated', (_, response) => response.write('half', () => response.destroy())],
    ['request timed out after 20 ms', () => undefined, { timeoutMs: 20 }],
    ['header', () => undefined, { headers: { bad: '\n' } }],
  ])('fails with "%s"', async (reason, listener, options) => {
    const error = await rejection(probe(await serve(listener), options));
    expect(error).toMatchObject({
      code: 'HEALTH_UNREACHABLE',
      message: expect.stringContaining(reason) as string,
    });
  });

  it('rejects an invalid path and an unsupported scheme', async () => {
    expect(() => httpProber({ path: 'healthz' })).toThrow('starts with a slash');
    expect(await rejection(startHealth({ endpoints: ['ftp://127.0.0.1'] }))).toMatchObject({
      code: 'HEALTH_HOST_INVALID',
    });
  });
});

it('probes URLs with HTTP and other endpoints with TCP, and follows setEndpoints', async () => {
  const host = await serve((_, response) => response.writeHead(500).end());
  const url = `http://${host}`;
  await using monitor = await startHealth({
    endpoints: [url, { nodeId: host }],
    jitter: 0,
    intervalMs: 60_000,
    timeoutMs: 30_000,
    retryMs: 1,
  });
  await until(() => monitor.quality(url)?.state === 'down' && monitor.quality(host)?.samples === 1);
  monitor.setEndpoints([host, `${url}/other`]);
  expect(monitor.paths()).toMatchObject([{ peer: host, samples: 1 }, { peer: `${url}/other` }]);
});

it('sends the credentials of a URL, and keeps them out of metrics, log output and traces', async () => {
  const host = await serve(({ headers }, response) =>
    response.writeHead(headers.authorization === `Basic ${btoa('monitor:plum')}` ? 200 : 401).end(),
  );
  const [metrics, lines] = [new MetricsRegistry(), [] as unknown[]];
  const endpoints = [`http://monitor:plum@${host}/`, `http://monitor:wrong-plum@${host}/other`];
  const logger = { log: (...line: unknown[]): void => void lines.push(line) };
  const monitor = await startHealth(
    { endpoints, intervalMs: 200, timeoutMs: 150, trace: true },
    { metrics, logger },
  );
  onTestFinished(() => monitor.stop());
  const isDown = (peer = ''): boolean => monitor.quality(peer)?.state === 'down';
  await until(() => monitor.quality(endpoints[0] ?? '')?.state === 'up' && isDown(endpoints[1]));
  for (const text of [metrics.prometheus(), JSON.stringify(lines), await monitor.dumpTrace()]) {
    expect(text).toContain(`http://***@${host}/other`);
    expect(text).not.toContain('plum');
  }
  expect(String(await rejection(startHealth({ endpoints: ['http://monitor:pl/um@db'] })))).toContain(
    '"http://***@db" is not a valid',
  );
});
