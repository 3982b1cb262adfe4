/** A service outside the cluster, with a `ClusterClient`. It keeps running whatever happens to the nodes. */
import type { Address } from '@cluster/core';
import { ClusterClient } from '@cluster/manager/node';
import type { NodePorts, World } from '@cluster/sim';
import { countingCalls } from './api-coverage.ts';
import type { NetworkFacility } from './host/ambient.ts';
import { Process } from './process.ts';

/** The processes of the service share one certificate. */
export const clientName = 'web';

export class ClientProcess extends Process<ClusterClient> {
  readonly network: NetworkFacility;

  /** @param resolve the DNS name of the cluster. */
  constructor(world: World, ports: NodePorts, resolve: () => ReadonlyMap<string, Address>) {
    super(world, ports);
    this.network = { streams: ports.streams, resolve };
    this.clock.setTimer(0, () => void this.#connect());
  }

  async #connect(): Promise<void> {
    const tls = { ca: '', cert: clientName, key: '' };
    const client = await ClusterClient.connect({
      clusterName: 'cluster',
      tls,
      nodes: 'db.invalid:7947',
      connectTimeoutMs: 600_000,
    });
    this.started = countingCalls(client, 'client', this.world.counters);
  }
}
