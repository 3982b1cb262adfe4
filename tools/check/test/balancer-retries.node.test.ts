// The balancer with the errors of real clients: `fetch`, `node:http` and the transport.
import { once } from 'node:events';
import { createServer, request, type RequestListener } from 'node:http';
import type { AddressInfo } from 'node:net';
import { startBalancer } from '@cluster/balancer/node';
import { startTransport } from '@cluster/transport/node';
import { describe, expect, it, onTestFinished } from 'vitest';

/** Without a listener, the URL refuses connections. */
async function serve(listener?: RequestListener): Promise<string> {
  const server = createServer(listener);
  await once(server.listen(0, '127.0.0.1'), 'listening');
  const { port } = server.address() as AddressInfo;
  if (listener === undefined) await once(server.close(), 'close');
  else onTestFinished(() => server.close().closeAllConnections());
  return `http://127.0.0.1:${port}`;
}

const clients: Record<string, (url: string) => Promise<unknown>> = {
  fetch: async (url) => (await fetch(url, { method: 'POST', body: 'pay' })).text(),
  'node:http': (url) =>
    new Promise((resolve, reject) => {
      request(url, { method: 'POST' }, (response) => response.resume().on('end', resolve))
        .on('error', reject)
        .end('pay');
    }),
};

describe.each(Object.entries(clients))('with %s', (_name, post) => {
  it.each([
    [false, 1],
    [true, 3],
  ])('and idempotent: %s, a request whose connection breaks arrives %i times', async (idempotent, times) => {
    let received = 0;
    const breaks: RequestListener = (incoming) =>
      void incoming.resume().on('end', () => (received++, incoming.socket.destroy()));
    const endpoints = [await serve(breaks), await serve(breaks), await serve(breaks)];
    await using balancer = await startBalancer({ endpoints });
    await expect(balancer.run(({ nodeId }) => post(nodeId), { idempotent })).rejects.toThrow(Error);
    expect(received).toBe(times);
  });

  it('a refused request is retried, and its endpoint is ejected', async () => {
    const up = await serve((_incoming, response) => void response.end());
    await using balancer = await startBalancer({ endpoints: [await serve(), up], strategy: 'round-robin' });
    for (let i = 0; i < 10; i++) await balancer.run(({ nodeId }) => post(nodeId));
    expect(balancer.endpoints().map(({ ejections }) => ejections)).toEqual([1, 0]);
  });
});

it('a request is not retried if fetch fails at the target of a redirect', async () => {
  let received = 0;
  let location = '';
  const redirects: RequestListener = (_incoming, response) => {
    received++;
    response.writeHead(303, { location }).end();
  };
  await using balancer = await startBalancer({ endpoints: [await serve(redirects), await serve(redirects)] });
  location = await serve();
  await expect(balancer.run(({ nodeId }) => fetch(nodeId, { method: 'POST' }))).rejects.toMatchObject({
    cause: { code: 'ECONNREFUSED' },
  });
  expect(received).toBe(1);
});

it('over the transport, errors of handlers are not retried, and eject only a node that fails alone', async () => {
  const start = async (nodeId: string, peers = {}) => {
    const transport = await startTransport({ nodeId, tls: 'development', bind: '127.0.0.1:0', peers });
    onTestFinished(() => transport.stop());
    return transport;
  };
  const servers = { s1: await start('s1'), s2: await start('s2') };
  let handled = 0;
  let codeAt = (_nodeId: string): string | null => 'ECONNREFUSED';
  for (const [nodeId, server] of Object.entries(servers))
    server.handle(70, () => {
      handled++;
      const code = codeAt(nodeId);
      if (code !== null) throw Object.assign(new Error(code), { code });
      return new Uint8Array(0);
    });
  const web = await start('web', { s1: servers.s1.local, s2: servers.s2.local });
  // The transport has no address for s3.
  await using balancer = await startBalancer({ endpoints: ['s1', 's2', 's3'], strategy: 'round-robin' });
  const ejectedAfter = async (requests: number): Promise<string[]> => {
    for (let i = 0; i < requests; i++)
      await balancer.run(({ nodeId }) => web.request(nodeId, 70, new Uint8Array(0))).catch(() => undefined);
    return balancer.endpoints().flatMap(({ nodeId, ejections }) => (ejections > 0 ? nodeId : []));
  };
  expect([await ejectedAfter(30), handled]).toEqual([[], 30]);
  balancer.setEndpoints(['s1', 's2']);
  codeAt = () => null;
  await ejectedAfter(30);
  codeAt = (nodeId) => (nodeId === 's1' ? 'DATABASE_BROKEN' : null);
  expect(await ejectedAfter(30)).toEqual(['s1']);
});
