import { once } from 'node:events';
import { type AddressInfo, createServer, type Socket } from 'node:net';
import type { Address } from '@cluster/core';
import { systemClock, systemRandom } from '@cluster/core/node';
import { expect, it, onTestFinished } from 'vitest';
import { Transport } from '@cluster/transport';
import { startTransport } from '@cluster/transport/node';
import { TlsStreams } from '@cluster/transport/node/support';
import { TestAuthority } from './certificates.ts';

it('a manually assembled transport accepts its certificate as it is', async () => {
  const authority = await TestAuthority.create();
  const addresses = new Map<string, Address>();
  const make = async (nodeId: string): Promise<Transport> => {
    const streams = new TlsStreams(await authority.issue(nodeId), {
      handshakeTimeoutMs: 10_000,
      handshakesMax: 16,
    });
    const directory = { lookup: (id: string) => addresses.get(id) };
    const ports = {
      clock: systemClock,
      streams,
      directory,
      seed: systemRandom.u32(),
      bootId: `boot-${nodeId}`,
    };
    const bind = { host: '127.0.0.1', port: 0 };
    const transport = new Transport({ nodeId, clusterName: 'prod', bind, drainTimeoutMs: 500 }, ports);
    await transport.start();
    addresses.set(nodeId, transport.local);
    return transport;
  };
  const [near, far] = [await make('n1'), await make('n2')];
  far.handle(64, (bytes) => bytes.slice());
  expect(await near.request('n2', 64, Uint8Array.of(7), { timeoutMs: 30_000 })).toEqual(Uint8Array.of(7));
  await Promise.all([near.stop(), far.stop()]);
});

it('stop() cancels a dial whose peer never answers, which would keep the process alive', async () => {
  const server = createServer().listen(0, '127.0.0.1');
  onTestFinished(() => void server.close());
  await once(server, 'listening');
  const peers = { mute: { host: '127.0.0.1', port: (server.address() as AddressInfo).port } };
  const transport = await startTransport({ nodeId: 'n1', tls: 'development', dialTimeoutMs: 60_000, peers });
  const ping = transport.ping('mute', { timeoutMs: 60_000 }).catch(({ code }: { code: string }) => code);
  const [socket] = (await once(server, 'connection')) as [Socket];
  const closed = new Promise((resolve) => socket.resume().on('error', resolve).on('close', resolve));
  await transport.stop();
  await closed;
  expect(await ping).toBe('TRANSPORT_CLOSED');
});
