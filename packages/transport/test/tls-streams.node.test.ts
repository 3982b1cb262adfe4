import { systemClock, systemRandom } from '@cluster/core/node';
import type { Address } from '@cluster/core';
import { expect, it } from 'vitest';
import { Transport } from '@cluster/transport';
import { TlsStreams } from '@cluster/transport/node';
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
  await Promise.all([near.close(), far.close()]);
});
