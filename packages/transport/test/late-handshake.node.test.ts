import { once } from 'node:events';
import { type AddressInfo, connect, createServer } from 'node:net';
import type { Address } from '@cluster/core';
import { startTransport } from '@cluster/transport/node';
import { expect, it, onTestFinished } from 'vitest';
import { TestAuthority } from './certificates.ts';

it('serves a restarted node after the delayed TLS handshake of its previous process has arrived', async () => {
  const authority = await TestAuthority.create();
  const start = async (nodeId: string, peer?: Address) => {
    const tls = await authority.issue(nodeId);
    const transport = await startTransport(
      { nodeId, clusterName: 'prod', bind: { host: '127.0.0.1', port: 0 }, tls },
      { directory: { lookup: () => peer } },
    );
    onTestFinished(() => transport.stop());
    return transport;
  };
  const a = await start('a');
  a.handle(64, (bytes) => bytes);

  // A path that delivers the ClientHello, and holds back everything after it.
  const upstream = connect(a.local.port, '127.0.0.1').on('error', () => undefined);
  const held: Buffer[] = [];
  const ended = Promise.withResolvers<unknown>();
  const proxy = createServer((socket) => {
    socket.on('error', () => undefined).on('close', ended.resolve);
    upstream.on('data', (bytes) => socket.writable && socket.write(bytes));
    socket.once('data', (clientHello) => {
      upstream.write(clientHello);
      socket.on('data', (bytes: Buffer) => held.push(bytes));
    });
  });
  onTestFinished(() => void proxy.close());
  await once(proxy.listen(0, '127.0.0.1'), 'listening');
  const previous = await start('b', { host: '127.0.0.1', port: (proxy.address() as AddressInfo).port });
  previous.post('a', 64, Uint8Array.of(1));
  await expect.poll(() => held.length).toBeGreaterThan(0);
  await previous.stop();
  await ended.promise;

  const successor = await start('b', a.local);
  expect(await successor.request('a', 64, Uint8Array.of(2))).toEqual(Uint8Array.of(2));
  await once(upstream.end(Buffer.concat(held)), 'close');
  expect(await successor.request('a', 64, Uint8Array.of(3))).toEqual(Uint8Array.of(3));
});
