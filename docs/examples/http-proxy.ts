// An HTTP reverse proxy. The balancer retries and ejects on failed requests. Health checks drain a backend that is down.
//
//   npm install ../cluster/release/single/cluster-{balancer,core,health}-*.tgz
//   npx tsx http-proxy.ts
import { once } from 'node:events';
import { createServer, type IncomingMessage, request, type RequestListener } from 'node:http';
import type { AddressInfo } from 'node:net';
import { buffer } from 'node:stream/consumers';
import { pipeline } from 'node:stream/promises';
import { startBalancer } from '@cluster/balancer/node';
import { startHealth } from '@cluster/health/node';

async function serve(listener: RequestListener) {
  const server = createServer(listener).listen(0, '127.0.0.1');
  await once(server, 'listening');
  const close = () => server.close().closeAllConnections();
  return { address: `127.0.0.1:${(server.address() as AddressInfo).port}`, close };
}

const blue = await serve((_request, response) => response.end('blue'));
const green = await serve((_request, response) => response.end('green'));
const backends = [blue.address, green.address];

const shutdown = new AbortController();
const { signal } = shutdown;
const balancer = await startBalancer({ endpoints: backends, strategy: 'round-robin', signal });
const monitor = await startHealth({
  hosts: backends,
  intervalMs: 1000,
  timeoutMs: 800,
  retryMs: 100,
  signal,
});
monitor.onEvent(({ type, peer }) => {
  if (type === 'Down') balancer.drain(peer);
  if (type === 'Up' || type === 'Degraded') balancer.resume(peer);
});

async function forward(incoming: IncomingMessage): Promise<IncomingMessage> {
  const { method, url: path, headers } = incoming;
  const body = await buffer(incoming); // buffered so that it can be sent again; limit its size in production
  return balancer.run(
    ({ nodeId, signal }) =>
      new Promise<IncomingMessage>((resolve, reject) => {
        request(`http://${nodeId}`, { method, path, headers, signal }, (upstream) => {
          if (upstream.statusCode !== 503) return resolve(upstream);
          upstream.destroy();
          reject(new Error(`${nodeId} is unavailable`));
        })
          .on('error', reject)
          .end(body);
      }),
    // Only idempotent requests are retried.
    { attempts: method === 'GET' || method === 'HEAD' ? 3 : 1, attemptTimeoutMs: 10_000 },
  );
}

const proxy = await serve((incoming, response) => {
  forward(incoming)
    .then((upstream) => pipeline(upstream, response.writeHead(upstream.statusCode ?? 502, upstream.headers)))
    .catch(() => (response.headersSent ? response.destroy() : response.writeHead(502).end('bad gateway')));
});

async function send(method: string) {
  const responses = Array.from({ length: 4 }, () => fetch(`http://${proxy.address}/`, { method }));
  return (await Promise.all(responses.map(async (response) => (await response).text()))).sort().join(' ');
}

console.log('both up:', await send('GET')); // → both up: blue blue green green

const events = monitor.events();
green.close();
console.log('GET is retried:', await send('GET')); // → GET is retried: blue blue blue blue

for await (const event of events) if (event.type === 'Down' && event.peer === green.address) break;
console.log('POST avoids green:', await send('POST')); // → POST avoids green: blue blue blue blue

shutdown.abort(); // stops the balancer and the monitor
proxy.close();
blue.close();
