import type { Logger } from '@cluster/core';
import { type PeerIdentity, Transport, type TransportConfigInput } from '@cluster/transport';
import { FakeClock, MemoryNetwork } from './memory-network.ts';

/** Two transports with promises, on a network in memory and in virtual time. */
export class Service {
  readonly clock = new FakeClock();
  readonly network = new MemoryNetwork(this.clock, 1);

  start(nodeId: 'a' | 'b', options: Partial<TransportConfigInput> = {}, logger?: Logger): Transport {
    const identity: PeerIdentity = { clusterName: 'prod', role: 'node', id: nodeId };
    const ports = { a: 7000, b: 7001 };
    const transport = new Transport(
      { nodeId, clusterName: 'prod', bind: { host: 'memory', port: ports[nodeId] }, ...options },
      {
        clock: this.clock,
        streams: this.network.port(identity),
        directory: { lookup: (id) => ({ host: 'memory', port: ports[id as 'a' | 'b'] }) },
        logger,
        seed: 1,
        bootId: `boot-${nodeId}`,
      },
    );
    void transport.start();
    return transport;
  }

  /** Advances time by this much, letting pending promises run in between. */
  async run(ms: number): Promise<void> {
    for (let i = 0; i < ms; i++) {
      this.clock.run(1);
      await Promise.resolve();
    }
  }
}

export const bytes = (length: number): Uint8Array => new Uint8Array(length).fill(1);

export const codeOf = async (promise: Promise<unknown>): Promise<unknown> =>
  promise.then(
    () => 'resolved',
    (error: unknown) => (error as { readonly code?: unknown }).code,
  );
