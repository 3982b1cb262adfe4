/** A cluster of real processes, and the faults that can be injected into it. */
import { writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import type { Address } from '@cluster/core';
import {
  type CertificateAndKey,
  createAuthority,
  issueClientCertificate,
  issueNodeCertificate,
} from '@cluster/manager/certificates';
import type { Child, Supervisor } from '@cluster/programs';
import { agreement } from './agreement.ts';
import type { Network } from './network.ts';
import { type RunningNode, RunningNodes } from './running-nodes.ts';
import type {
  ClientConfig,
  FromClient,
  FromNode,
  NodeConfig,
  NodeStatus,
  PlantedBug,
  ToClient,
  ToNode,
} from './programs/protocol.ts';
import type { Programs } from './programs.ts';

export interface ClusterOptions {
  readonly nodeIds: readonly string[];
  /** For certificates and logs. */
  readonly folder: string;
  readonly programs: Programs;
  readonly processes: Supervisor;
  /** Null: everything is on loopback. */
  readonly network: Network | null;
  /** Whether leaders may serve lease reads, and half of the clients request them. */
  readonly leaseReads: boolean;
  readonly bug: PlantedBug | null;
  readonly say: (text: string) => void;
  readonly signal: AbortSignal;
}

export type Load = Pick<ClientConfig, 'history' | 'counters' | 'seed' | 'clients' | 'countingClients'>;

interface StoreNode extends RunningNode<ToNode, FromNode> {
  address: Address | null;
  status: NodeStatus | null;
  digest: Extract<FromNode, { kind: 'digest' }> | null;
  /** A digest request is pending. */
  asked: boolean;
}

const clusterName = 'nemesis';
const clientName = 'client';
/** In namespaces of our own every port is free. */
const networkPort = 7000;
const boundsMs = { start: 30_000, leader: 30_000, write: 30_000, finish: 180_000, agree: 60_000 };

export class Cluster extends RunningNodes<ToNode, FromNode, StoreNode> {
  readonly nodeIds: readonly string[];
  readonly #options: ClusterOptions;
  #authority: CertificateAndKey | null = null;
  #client: Child<ToClient, FromClient> | null = null;
  #acknowledged = 0;
  #leaseReads = 0;
  #finished = false;

  constructor(options: ClusterOptions) {
    super(options.signal);
    this.#options = options;
    this.nodeIds = options.nodeIds;
  }

  get network(): Network | null {
    return this.#options.network;
  }

  /** Reads that were answered from a lease. */
  get leaseReads(): number {
    return this.#leaseReads;
  }

  say(text: string): void {
    this.#options.say(text);
  }

  /** Starts all nodes; resolves when there is a leader. */
  async assemble(): Promise<void> {
    const authority = await createAuthority({ name: 'nemesis authority' });
    this.#authority = authority;
    for (const nodeId of this.nodeIds) {
      const { network, folder, leaseReads, bug } = this.#options;
      const config: NodeConfig = {
        nodeId,
        clusterName,
        voters: this.nodeIds,
        bind:
          network === null
            ? { host: '127.0.0.1', port: 0 }
            : { host: network.host(nodeId), port: networkPort },
        dataDir: join(folder, nodeId),
        tls: await issueNodeCertificate(authority, { clusterName, nodeId }),
        leaseReads,
        bug,
        // One node keeps the default; the others rotate segments constantly.
        wal: nodeId === this.nodeIds[0] ? {} : { segmentBytes: 256 * 1024, growthBytes: 64 * 1024 },
      };
      await writeFile(this.#configFile(nodeId), JSON.stringify(config), { mode: 0o600 });
    }
    await Promise.all(this.nodeIds.map((nodeId) => this.start(nodeId)));
    await this.leader();
  }

  /** Starts the clients; resolves when the first write is acknowledged. */
  async startLoad(load: Load): Promise<void> {
    const { folder, processes, programs, network, leaseReads } = this.#options;
    const authority = this.#authority;
    if (authority === null) throw new Error('The cluster must be assembled before the load starts.');
    const tls = await issueClientCertificate(authority, { clusterName, clientId: 'nemesis' });
    const config: ClientConfig = { ...load, leaseReads, clusterName, nodeIds: this.nodeIds, tls };
    const file = join(folder, 'client.json');
    await writeFile(file, JSON.stringify(config), { mode: 0o600 });
    const client = processes.startNode<ToClient, FromClient>('the client process', [programs.client, file], {
      onFailure: (line) => this.fail(line),
      prefix: network?.prefix(clientName),
    });
    this.#client = client;
    let ready = false;
    client.onMessage((message) => {
      if (message.kind === 'ready') ready = true;
      if (message.kind === 'progress') this.#acknowledged = message.acknowledgedWrites;
      if (message.kind === 'finished') {
        client.expectExit();
        this.#finished = true;
      }
      if (message.kind === 'failed') this.fail(`the client process: ${message.line}`);
    });
    await this.until('the clients start', () => ready, boundsMs.start);
    this.#tellAddresses();
    client.send({ kind: 'start' });
    await this.writesGoOn();
  }

  /** Starts a node on its existing data directory; resolves when it listens. */
  async start(nodeId: string): Promise<void> {
    this.launch(nodeId);
    await this.#listens(nodeId);
  }

  async #listens(nodeId: string): Promise<void> {
    const node = this.nodes.get(nodeId);
    await this.until(
      `${nodeId} listens`,
      () => node?.address !== null || !node.process.running,
      boundsMs.start,
    );
  }

  /** Starts a node without waiting for it. */
  launch(nodeId: string): void {
    const { processes, programs, network } = this.#options;
    const process = processes.startNode<ToNode, FromNode>(nodeId, [programs.node, this.#configFile(nodeId)], {
      onFailure: (line) => this.fail(line),
      prefix: network?.prefix(nodeId),
    });
    const node: StoreNode = {
      process,
      address: null,
      status: null,
      digest: null,
      asked: false,
      paused: false,
    };
    this.nodes.set(nodeId, node);
    process.onMessage((message) => {
      if (message.kind === 'ready') {
        node.address = message.address;
        this.#tellAddresses();
      }
      if (message.kind === 'status') {
        this.#leaseReads += message.status.leaseReads - (node.status?.leaseReads ?? 0);
        node.status = message.status;
      }
      if (message.kind === 'digest') {
        node.digest = message;
        node.asked = false;
      }
      if (message.kind === 'failed') this.fail(`${nodeId}: ${message.line}`);
    });
  }

  /** The self-reported leader with the highest term; waits until there is one. */
  async leader(): Promise<string> {
    const find = (): string | undefined => {
      let found: { readonly nodeId: string; readonly term: number } | undefined;
      for (const [nodeId, { process, status, paused }] of this.nodes) {
        if (!process.running || paused || status?.role !== 'leader') continue;
        if (found === undefined || status.term > found.term) found = { nodeId, term: status.term };
      }
      return found?.nodeId;
    };
    await this.until('somebody leads', () => find() !== undefined, boundsMs.leader);
    return find() ?? '';
  }

  /** Heals every fault; resolves when all nodes listen again. */
  async mend(): Promise<void> {
    await this.network?.heal();
    for (const [nodeId, { process, paused }] of this.nodes) {
      if (!process.running) this.launch(nodeId);
      else if (paused) this.resume(nodeId);
    }
    await Promise.all(this.nodeIds.map((nodeId) => this.#listens(nodeId)));
  }

  /** Resolves when one more write has been acknowledged. */
  async writesGoOn(): Promise<void> {
    const before = this.#acknowledged;
    await this.until('a write is acknowledged', () => this.#acknowledged > before, boundsMs.write);
  }

  /** The clients finish their in-flight operations, and read everything once more. */
  async finishLoad(): Promise<void> {
    this.#client?.send({ kind: 'finish' });
    await this.until('the clients have finished their final reads', () => this.#finished, boundsMs.finish);
  }

  /** Resolves when all replicas have applied the same log; returns whether their states are equal. */
  async replicasAgree(): Promise<boolean> {
    const nodes = [...this.nodes.values()];
    let agreed: boolean | null = null;
    await this.until(
      'all nodes have applied the same log',
      () => {
        agreed = agreement(nodes, ({ process }) => process.send({ kind: 'digest' }));
        return agreed !== null;
      },
      boundsMs.agree,
      () => {
        const said = [...this.nodes].map(([id, { status, digest }]) => [id, { ...status, ...digest }]);
        return ` They say: ${JSON.stringify(Object.fromEntries(said))}`;
      },
    );
    return agreed === true;
  }

  async stop(): Promise<void> {
    const running = [...this.nodes.values()].filter(({ process }) => process.running);
    for (const { process } of running) {
      process.expectExit();
      process.send({ kind: 'stop' });
    }
    await this.until('the nodes stop', () => running.every((one) => !one.process.running), boundsMs.start);
  }

  #configFile(nodeId: string): string {
    return join(this.#options.folder, `${nodeId}.json`);
  }

  #tellAddresses(): void {
    const addresses = Object.fromEntries(
      [...this.nodes].flatMap(([nodeId, { address, process }]) =>
        address !== null && process.running ? [[nodeId, address]] : [],
      ),
    );
    for (const { process } of this.nodes.values()) process.send({ kind: 'addresses', addresses });
    this.#client?.send({ kind: 'addresses', addresses });
  }
}
