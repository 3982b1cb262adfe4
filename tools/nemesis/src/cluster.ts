/** A cluster of bare Raft replicas as real processes, under a key-value workload. */
import type { Program } from '@cluster/programs';
import { agreement } from './agreement.ts';
import { boundsMs, FaultyCluster, type FaultyClusterOptions } from './faulty-cluster.ts';
import type {
  Addresses,
  ClientConfig,
  FromClient,
  FromNode,
  NodeSettings,
  NodeStatus,
  ToClient,
  ToNode,
} from './programs/protocol.ts';

export interface ClusterOptions extends FaultyClusterOptions, Omit<NodeSettings, 'wal'> {}

export type Load = Pick<ClientConfig, 'history' | 'counters' | 'seed' | 'clients' | 'countingClients'>;

interface Replica {
  readonly nodeId: string;
  status: NodeStatus | null;
  digest: Extract<FromNode, { kind: 'digest' }> | null;
  /** A digest request is pending. */
  asked: boolean;
}

const writeMaxMs = 30_000;

export class Cluster extends FaultyCluster<ToNode, FromNode, NodeStatus> {
  readonly #options: ClusterOptions;
  readonly #replicas = new Map<string, Replica>();
  #client: Program<ToClient> | null = null;
  #acknowledged = 0;

  constructor(options: ClusterOptions) {
    super(options);
    this.#options = options;
  }

  /** Starts the clients; resolves when the first write is acknowledged. */
  async startLoad(load: Load): Promise<void> {
    const { programs, network, leaseReads } = this.#options;
    const config: ClientConfig = { ...load, leaseReads, ...(await this.clientAccess('nemesis')) };
    const onMessage = ({ acknowledgedWrites }: FromClient): void =>
      void (this.#acknowledged = acknowledgedWrites);
    this.#client = this.run<ToClient>(
      'the client process',
      programs.client,
      config,
      onMessage,
      network?.prefix('client'),
    );
    await this.writesGoOn();
  }

  /** On loopback, a replica restarts on a new port. */
  override launch(nodeId: string): Promise<void> {
    this.addresses.delete(nodeId);
    this.#replicas.set(nodeId, { nodeId, status: null, digest: null, asked: false });
    return super.launch(nodeId);
  }

  async allAreHealthy(): Promise<void> {
    await this.leader();
  }

  /** Resolves when one more write has been acknowledged. */
  async writesGoOn(): Promise<void> {
    const before = this.#acknowledged;
    await this.until('a write is acknowledged', () => this.#acknowledged > before, writeMaxMs);
  }

  /** The clients finish their in-flight operations, and read everything once more. */
  finishLoad(): Promise<void> {
    return this.finish([this.#client], boundsMs.finish);
  }

  /** Resolves when all replicas have applied the same log; returns whether their states are equal. */
  async replicasAgree(): Promise<boolean> {
    const replicas = [...this.#replicas.values()];
    let agreed: boolean | null = null;
    await this.until(
      'all nodes have applied the same log',
      () => (agreed = agreement(replicas, ({ nodeId }) => this.send({ kind: 'digest' }, nodeId))) !== null,
      boundsMs.agree,
      () => ` They say: ${JSON.stringify(replicas)}`,
    );
    return agreed === true;
  }

  protected programOf(nodeId: string): { readonly program: string; readonly settings: NodeSettings } {
    const { programs, leaseReads, bug } = this.#options;
    // One node keeps the default; the others rotate segments constantly.
    const wal = nodeId === this.nodeIds[0] ? {} : { segmentBytes: 256 * 1024, growthBytes: 64 * 1024 };
    return { program: programs.node, settings: { leaseReads, bug, wal } };
  }

  protected heard(nodeId: string, message: FromNode, before: NodeStatus | null): void {
    const replica = this.#replicas.get(nodeId) as Replica;
    if (message.kind === 'ready') this.#tellAddresses();
    if (message.kind === 'digest') [replica.digest, replica.asked] = [message, false];
    if (message.kind !== 'status') return;
    replica.status = message.status;
    this.leaseReads += message.status.leaseReads - (before?.leaseReads ?? 0);
  }

  #tellAddresses(): void {
    const running = [...this.addresses].filter(
      ([nodeId]) => this.nodes.get(nodeId)?.process.running === true,
    );
    const addresses: Addresses = Object.fromEntries(
      running.map(([nodeId, { transport }]) => [nodeId, transport]),
    );
    this.send({ kind: 'addresses', addresses });
    this.#client?.send({ kind: 'addresses', addresses });
  }
}
