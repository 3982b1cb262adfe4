// A client process beside a `SimulatedCluster`.
import { MetricsRegistry } from '@cluster/core';
import { Transport } from '@cluster/transport';
import { PortableClient } from '../src/client/client.ts';
import { MemberDirectory } from '../src/network/membership/directory.ts';
import type { MessengerComponent } from '../src/network/messaging/ports.ts';
import { SimulatedStreams } from '../src/network/messaging/simulated-streams.ts';
import { messengerComponent } from '../src/network/messaging/transport-adapter.ts';
import { codecHashes } from '../src/wiring/open-node.ts';
import type { SimulatedCluster } from './simulated-cluster.ts';

class Client extends PortableClient {
  async connect([first = '']: readonly string[], options: object): Promise<this> {
    await this.connected(first, options);
    return this;
  }
}

/**
 * Starts a process with the certificate `web`.
 * @param wrap can change what the client sends and receives.
 * @param options further options of `connect()`.
 */
export function simulatedClient(
  { world }: SimulatedCluster,
  process: string,
  nodes: readonly string[],
  wrap: (messenger: MessengerComponent) => MessengerComponent = (messenger) => messenger,
  options: object = {},
): Promise<PortableClient> {
  const identity = { nodeId: 'web', clusterName: 'cluster' };
  const addresses = Object.fromEntries(nodes.map((id) => [id, { host: world.addressOf(id), port: 7947 }]));
  return world.settle(
    new Promise((resolve) => {
      world.spawn(process, ({ clock, seed, streams: plain }) => {
        const metrics = new MetricsRegistry();
        const streams = new SimulatedStreams({ ...identity, clock, streams: plain, role: 'client' });
        const transport = new Transport(
          { ...identity, bind: null, codecHashes: { manager: codecHashes.manager } },
          { clock, streams, seed, metrics, bootId: process, directory: new MemberDirectory(addresses, true) },
        );
        const parts = { clock, nodes, queryTimeoutMs: 30_000, attemptTimeoutMs: 2000 };
        resolve(
          transport
            .start()
            .then(() =>
              new Client({ ...parts, messenger: wrap(messengerComponent(transport, metrics, {})) }).connect(
                nodes,
                options,
              ),
            ),
        );
        return {};
      });
    }),
  );
}
