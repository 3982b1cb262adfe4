// A client process beside a `SimulatedCluster`.
import { type Clock, MetricsRegistry } from '@cluster/core';
import { Transport } from '@cluster/transport';
import { type ClusterClientParts, PortableClient } from '../src/client/client.ts';
import { ClusterPin } from '../src/client/cluster-pin.ts';
import { followAddresses } from '../src/network/membership/announce-addresses.ts';
import { MemberDirectory } from '../src/network/membership/directory.ts';
import type { MessengerComponent } from '../src/network/messaging/ports.ts';
import { SimulatedStreams } from '../src/network/messaging/simulated-streams.ts';
import { messengerComponent } from '../src/network/messaging/transport-adapter.ts';
import { codecHashes } from '../src/wiring/open-node.ts';
import type { SimulatedCluster } from './simulated-cluster.ts';

const attemptTimeoutMs = 2000;

class Client extends PortableClient {
  async connect([first = '']: readonly string[], options: object): Promise<this> {
    await this.connected(first, options);
    return this;
  }
}

type Parts = Pick<ClusterClientParts, 'messenger' | 'nodes'>;

/**
 * Starts a process with the certificate `web`, which uses only these nodes.
 * @param wrap can change what the client sends and receives.
 * @param options further options of `connect()`.
 */
export function simulatedClient(
  cluster: SimulatedCluster,
  process: string,
  nodes: readonly string[],
  wrap: (messenger: MessengerComponent) => MessengerComponent = (messenger) => messenger,
  options: object = {},
): Promise<PortableClient> {
  return start(cluster, process, nodes, options, ({ messenger }) => ({ nodes, messenger: wrap(messenger) }));
}

/** A client that also learns the addresses of other nodes, as `ClusterClient` does. */
export function followingClient(
  cluster: SimulatedCluster,
  process: string,
  nodes: readonly string[],
): Promise<PortableClient> {
  return start(cluster, process, nodes, {}, ({ clock, directory, messenger, transport }) => {
    const logger = {
      log: (_level: string, line: string) => void cluster.warnings.push(`${process}: ${line}`),
    };
    const pin = new ClusterPin({ clock, logger, messenger, directory, attemptTimeoutMs });
    followAddresses(transport, directory, clock, (nodeId) => pin.admit(nodeId));
    return {
      messenger: { ...messenger, request: pin.request },
      get nodes() {
        return directory.nodes;
      },
    };
  });
}

interface Network {
  readonly clock: Clock;
  readonly directory: MemberDirectory;
  readonly messenger: MessengerComponent;
  readonly transport: Transport;
}

function start(
  { world }: SimulatedCluster,
  process: string,
  nodes: readonly string[],
  options: object,
  partsOf: (network: Network) => Parts,
): Promise<PortableClient> {
  const identity = { nodeId: 'web', clusterName: 'cluster' };
  const addresses = Object.fromEntries(nodes.map((id) => [id, { host: world.addressOf(id), port: 7947 }]));
  return world.settle(
    new Promise((resolve) => {
      world.spawn(process, ({ clock, seed, streams: plain }) => {
        const [metrics, directory] = [new MetricsRegistry(), new MemberDirectory(addresses, true)];
        const streams = new SimulatedStreams({ ...identity, clock, streams: plain, role: 'client' });
        const transport = new Transport(
          { ...identity, bind: null, codecHashes: { manager: codecHashes.manager } },
          { clock, streams, seed, metrics, bootId: process, directory },
        );
        resolve(
          transport.start().then(() => {
            const messenger = messengerComponent(transport, metrics, {});
            const parts = partsOf({ clock, directory, messenger, transport });
            const settings = { clock, queryTimeoutMs: 30_000, attemptTimeoutMs };
            return new Client(Object.assign(parts, settings)).connect(nodes, options);
          }),
        );
        return {};
      });
    }),
  );
}
