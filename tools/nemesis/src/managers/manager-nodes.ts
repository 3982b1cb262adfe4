/** Managers as real processes: their certificates, addresses and lifecycle. A subclass adds a workload. */
import { randomBytes } from 'node:crypto';
import { writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import type { Address } from '@cluster/core';
import { type CertificateAndKey, createAuthority, issueNodeCertificate } from '@cluster/manager/certificates';
import type { Supervisor } from '@cluster/programs';
import type { Network } from '../network.ts';
import type { Programs } from '../programs.ts';
import { type RunningNode, RunningNodes } from '../running-nodes.ts';
import type { ManagerNodeConfig, NodeMessage, NodeStatus } from './protocol.ts';

export interface ManagerNodesOptions {
  readonly nodeIds: readonly string[];
  /** For certificates and data directories. */
  readonly folder: string;
  readonly programs: Programs;
  readonly processes: Supervisor;
  /** Null: everything is on loopback. */
  readonly network: Network | null;
  /** Whether nodes that cannot reach each other relay through another one. Default: no. */
  readonly relay?: boolean | undefined;
  readonly say: (text: string) => void;
  readonly signal: AbortSignal;
}

type Stop = { readonly kind: 'stop' };

interface ManagerNode<In, Out, Status> extends RunningNode<In | Stop, Out | NodeMessage<Status>> {
  isReady: boolean;
  status: Status | null;
}

interface Addresses {
  readonly gossip: Address;
  readonly transport: Address;
}

export const clusterName = 'nemesis';
const networkPorts = { gossip: 7000, transport: 7001 };
export const boundsMs = { start: 60_000, role: 60_000, work: 60_000, finish: 180_000, agree: 60_000 };

export abstract class ManagerNodes<
  In,
  Out extends { readonly kind: string },
  Status extends NodeStatus,
> extends RunningNodes<In | Stop, Out | NodeMessage<Status>, ManagerNode<In, Out, Status>> {
  readonly nodeIds: readonly string[];
  readonly leaseReads = 0;
  /** A killed node restarts at the same address. */
  protected readonly addresses = new Map<string, Addresses>();
  protected readonly authority: Promise<CertificateAndKey> = createAuthority({ name: 'nemesis authority' });
  readonly #options: ManagerNodesOptions;
  readonly #gossipKeys = [randomBytes(32).toString('base64')];

  constructor(options: ManagerNodesOptions) {
    super(options.signal);
    this.#options = options;
    this.nodeIds = options.nodeIds;
  }

  get network(): Network | null {
    return this.#options.network;
  }

  say(text: string): void {
    this.#options.say(text);
  }

  dataDirOf(nodeId: string): string {
    return join(this.#options.folder, nodeId);
  }

  /** Starts all nodes, and waits until they are healthy. */
  async assemble(): Promise<void> {
    const [first = '', ...others] = this.nodeIds;
    await this.start(first);
    await Promise.all(others.map((nodeId) => this.start(nodeId)));
    await this.allAreHealthy();
  }

  /** Starts a node on its existing data directory; resolves when it has joined the cluster. */
  async start(nodeId: string): Promise<void> {
    await this.launch(nodeId);
    await this.#isReady(nodeId);
  }

  /** Starts a node without waiting for it. */
  async launch(nodeId: string): Promise<void> {
    const { folder, processes, network } = this.#options;
    const file = join(folder, `${nodeId}.json`);
    const { program, settings } = this.programOf();
    await writeFile(file, JSON.stringify({ ...(await this.#configOf(nodeId)), ...settings }), {
      mode: 0o600,
    });
    const process = processes.startNode<In | Stop, Out | NodeMessage<Status>>(nodeId, [program, file], {
      onFailure: (line) => this.fail(line),
      prefix: network?.prefix(nodeId),
    });
    const node: ManagerNode<In, Out, Status> = { process, paused: false, isReady: false, status: null };
    this.nodes.set(nodeId, node);
    process.onMessage((message) => {
      const common = message as NodeMessage<Status>;
      if (common.kind === 'ready') {
        this.addresses.set(nodeId, common);
        node.isReady = true;
      }
      const before = node.status;
      if (common.kind === 'status') node.status = common.status;
      if (common.kind === 'failed') this.fail(`${nodeId}: ${common.line}`);
      this.heard(nodeId, message, before);
    });
  }

  /** The self-reported leader of the data's Raft group. */
  leader(): Promise<string> {
    return this.whoever('leads', ({ leads }) => leads);
  }

  /** Heals every fault; resolves when all nodes have joined and are healthy again. */
  async mend(): Promise<void> {
    await this.network?.heal();
    for (const [nodeId, { process, paused }] of this.nodes) {
      if (!process.running) await this.launch(nodeId);
      else if (paused) this.resume(nodeId);
    }
    await Promise.all(this.nodeIds.map((nodeId) => this.#isReady(nodeId)));
    await this.allAreHealthy();
  }

  async stop(): Promise<void> {
    const running = [...this.nodes.values()].filter(({ process }) => process.running);
    for (const { process } of running) {
      process.expectExit();
      process.send({ kind: 'stop' });
    }
    await this.until('the nodes stop', () => running.every((one) => !one.process.running), boundsMs.start);
  }

  abstract allAreHealthy(): Promise<void>;

  /** The program of a node, and its settings beyond {@link ManagerNodeConfig}. */
  protected abstract programOf(): { readonly program: string; readonly settings: object };

  /** Gets every message of a node. @param before the status of that process before the message. */
  protected abstract heard(nodeId: string, message: Out | NodeMessage<Status>, before: Status | null): void;

  protected async whoever(what: string, is: (status: Status) => boolean): Promise<string> {
    const find = (): string | undefined =>
      [...this.nodes].find(
        ([, { process, paused, status }]) => process.running && !paused && status !== null && is(status),
      )?.[0];
    await this.until(`somebody ${what}`, () => find() !== undefined, boundsMs.role);
    return find() ?? '';
  }

  async #configOf(nodeId: string): Promise<ManagerNodeConfig> {
    const { network, relay = false } = this.#options;
    const host = network?.host(nodeId) ?? '127.0.0.1';
    const at = (port: number): Address => ({ host, port });
    const known =
      this.addresses.get(nodeId) ??
      (network === null
        ? { gossip: at(0), transport: at(0) }
        : { gossip: at(networkPorts.gossip), transport: at(networkPorts.transport) });
    const others = [...this.addresses].filter(([id]) => id !== nodeId);
    return {
      nodeId,
      clusterName,
      voters: this.nodeIds,
      bind: known.gossip,
      transportBind: known.transport,
      seeds: others.map(([, { gossip }]) => `${gossip.host}:${gossip.port}`),
      dataDir: this.dataDirOf(nodeId),
      relay,
      tls: await issueNodeCertificate(await this.authority, { clusterName, nodeId }),
      gossipKeys: this.#gossipKeys,
    };
  }

  async #isReady(nodeId: string): Promise<void> {
    const isReady = (): boolean => this.nodes.get(nodeId)?.isReady === true;
    await this.until(`${nodeId} has joined`, isReady, boundsMs.start);
  }
}
