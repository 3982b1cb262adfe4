/**
 * The cluster on which every demo story runs: creates certificates, starts a process for each node, kills and restarts them.
 *
 * Every wait has a description and a generous timeout; a timeout is a completion failure.
 */
import { randomBytes } from 'node:crypto';
import { mkdir, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import type { Address } from '@cluster/core';
import {
  type CertificateAndKey,
  createAuthority,
  issueClientCertificate,
  issueNodeCertificate,
} from '@cluster/manager/certificates';
import { freePorts } from '@cluster/programs';
import { ClusterState } from './cluster-state.ts';
import { type Fleet, type FleetProcess, until } from './fleet.ts';
import { bundlePrograms, type Programs } from './programs.ts';
import { type ClientConfig, type FromNode, type NodeConfig, type ToNode, wallNowMs } from './protocol.ts';
import type { View } from './view.ts';

export interface DemoClusterOptions {
  readonly nodes: number;
  readonly folder: string;
  readonly fleet: Fleet;
  readonly view: View;
  readonly signal: AbortSignal;
  /** The etcd that serves as the control store; absent: the cluster's own Raft log does. */
  readonly etcdEndpoints?: readonly string[] | undefined;
}

interface RunningNode {
  readonly config: NodeConfig;
  readonly process: FleetProcess<ToNode, FromNode>;
  addresses: { readonly gossip: Address; readonly transport: Address } | null;
}

/** Settings of every node. By default all nodes are voters. */
type NodeOptions = Pick<NodeConfig, 'bank' | 'sessions'> & Partial<Pick<NodeConfig, 'voters'>>;

const clusterName = 'demo';
const bounds = { start: 90_000, rejoin: 90_000, stop: 60_000 };
const text = ({ host, port }: Address): string => `${host}:${port}`;

export class DemoCluster {
  readonly state: ClusterState;
  readonly #options: DemoClusterOptions;
  readonly #nodeOptions: NodeOptions;
  readonly #nodes = new Map<string, RunningNode>();
  readonly #failures: string[] = [];
  readonly #listeners: ((nodeId: string, message: FromNode) => void)[] = [];
  #programs: Programs | null = null;
  #authority: CertificateAndKey | null = null;
  #died: string | null = null;

  constructor(options: DemoClusterOptions, nodeOptions: NodeOptions = {}) {
    this.#options = options;
    this.#nodeOptions = nodeOptions;
    const ids = Array.from({ length: options.nodes }, (_, i) => `n${i + 1}`);
    this.state = new ClusterState(ids, (line) => options.view.feed(line));
  }

  get nodeIds(): readonly string[] {
    return this.state.nodeIds;
  }

  /** Waits that timed out, and other errors. */
  get failures(): readonly string[] {
    return this.#failures;
  }

  get programs(): Programs {
    if (this.#programs === null) throw new Error('nothing has been started yet');
    return this.#programs;
  }

  /** Subscribes to the nodes' IPC messages. */
  onMessage(listener: (nodeId: string, message: FromNode) => void): void {
    this.#listeners.push(listener);
  }

  /** Creates certificates, a gossip key and processes; resolves when all nodes see each other alive and there is a leader. */
  async assemble(): Promise<void> {
    const { etcdEndpoints, folder, view } = this.#options;
    const { nodeIds } = this;
    view.act('creating a CA, node certificates and a gossip key');
    const [programs, authority] = await Promise.all([
      bundlePrograms(join(folder, 'programs')),
      createAuthority({ name: 'demo authority' }),
    ]);
    this.#programs = programs;
    this.#authority = authority;
    const gossipKeys = [randomBytes(32).toString('base64')];
    const { voters } = this.#nodeOptions;
    const setting =
      voters !== undefined && 'expect' in voters ? ` with voters: { expect: ${voters.expect} }` : '';
    view.act(`starting ${nodeIds.length} processes${setting}`);
    const configs = await Promise.all(
      nodeIds.map(async (nodeId, i): Promise<NodeConfig> => {
        const tls = await issueNodeCertificate(authority, { clusterName, nodeId });
        return {
          nodeId,
          clusterName,
          bind: { host: '127.0.0.1', port: 0 },
          seeds: [],
          voters: nodeIds,
          tls,
          gossipKeys,
          dataDir: join(folder, nodeId),
          rack: `rack-${(i % 3) + 1}`,
          sqlWorker: programs.sqlWorker,
          etcdEndpoints: etcdEndpoints ?? null,
          ...this.#nodeOptions,
        };
      }),
    );
    // All start concurrently: the other nodes retry until the first one listens.
    const [port = 0] = await freePorts(1);
    const bind = { host: '127.0.0.1', port };
    await Promise.all(
      configs.map((config, i) =>
        this.#start(i === 0 ? { ...config, bind } : { ...config, seeds: [text(bind)] }),
      ),
    );
    await this.until(
      'all nodes see all nodes alive',
      () => this.state.agree(nodeIds, nodeIds, ['Alive']),
      bounds.start,
    );
    await this.until('a leader is elected', () => this.state.leader !== null, bounds.start);
  }

  /** What a client needs to reach the nodes where they listen now. */
  async clientConfig(): Promise<Pick<ClientConfig, 'clusterName' | 'tls' | 'nodes'>> {
    if (this.#authority === null) throw new Error('nothing has been started yet');
    const tls = await issueClientCertificate(this.#authority, { clusterName, clientId: 'load' });
    return { clusterName, tls, nodes: this.addresses() };
  }

  /** A node may listen elsewhere since its restart. */
  addresses(): ClientConfig['nodes'] {
    return [...this.#nodes.values()].flatMap(({ config: { nodeId }, addresses }) =>
      addresses ? [{ nodeId, address: addresses.transport }] : [],
    );
  }

  /** To one node, or to all that run. */
  send(message: ToNode, nodeId?: string): void {
    for (const [id, { process }] of this.#nodes)
      if ((nodeId === undefined || nodeId === id) && process.running) process.send(message);
  }

  /** Immediately, with SIGKILL. */
  kill(nodeId: string, why: string): void {
    this.#options.view.act(`killing ${why} ${nodeId} with SIGKILL`);
    this.#nodes.get(nodeId)?.process.kill('SIGKILL');
    this.state.lose(nodeId);
  }

  /** Starts the node again on its own data; resolves to the time until it has rejoined. */
  async restart(victim: string): Promise<number> {
    const { state } = this;
    this.#options.view.act(`restarting ${victim} on its data directory`);
    const restartedMs = wallNowMs();
    const target = Math.max(...[...state.status.values()].map((status) => status.commitIndex));
    await this.#startAgain(victim);
    await this.until(
      `${victim} has rejoined, and is a spare or has applied index ${target}`,
      () => {
        const status = state.status.get(victim);
        if (status === undefined || !state.agree(state.running, state.running, ['Alive'])) return false;
        return state.voters.includes(victim) ? status.appliedIndex >= target : status.role === 'none';
      },
      bounds.rejoin,
    );
    return Math.round(wallNowMs() - restartedMs);
  }

  /** Stops a node gracefully and restarts it in place, as a service supervisor does. Resolves when it runs. */
  async cycle(nodeId: string): Promise<void> {
    const process = this.#nodes.get(nodeId)?.process;
    process?.expectExit();
    process?.send({ kind: 'stop' });
    await this.until(`${nodeId} stops`, () => process?.running !== true, bounds.stop);
    this.state.lose(nodeId);
    await this.#startAgain(nodeId);
    await this.#gossipAddress(nodeId);
  }

  async #startAgain(nodeId: string): Promise<void> {
    const old = this.#nodes.get(nodeId);
    if (old === undefined) return;
    const seeds = [...this.#nodes.values()].flatMap(({ config, addresses }) =>
      config.nodeId !== nodeId && addresses ? [text(addresses.gossip)] : [],
    );
    const { gossip: bind, transport } = old.addresses ?? { gossip: old.config.bind };
    await this.#start({ ...old.config, bind, seeds, ...(transport === undefined ? {} : { transport }) });
  }

  /** Starts a program. If it exits unexpectedly, the story ends. */
  startBeside<In, Out>(name: string, program: string, args: readonly string[]): FleetProcess<In, Out> {
    return this.#options.fleet.start<In, Out>(name, program, args, (line) => this.fail(line));
  }

  /** Aborts all pending waits. */
  fail(line: string): void {
    this.#died ??= line;
  }

  /** Runs an act of the story; failed checks go to {@link failures}. */
  async attempt(act: () => Promise<void>): Promise<void> {
    try {
      await act();
    } catch (error) {
      this.#options.signal.throwIfAborted();
      this.#failures.push(error instanceof Error ? error.message : String(error));
    }
  }

  async pause(ms: number): Promise<void> {
    const end = performance.now() + ms;
    await this.until('the pause ends', () => performance.now() >= end, ms + 5000);
  }

  until(what: string, ready: () => boolean, timeoutMs: number): Promise<void> {
    return until(
      what,
      () => {
        if (this.#died !== null) throw new Error(this.#died);
        return ready();
      },
      timeoutMs,
      this.#options.signal,
    );
  }

  async #start(config: NodeConfig): Promise<void> {
    const { folder } = this.#options;
    const { nodeId } = config;
    const file = join(folder, `${nodeId}.json`);
    await mkdir(folder, { recursive: true });
    await writeFile(file, JSON.stringify(config), { mode: 0o600 });
    const process = this.startBeside<ToNode, FromNode>(nodeId, this.programs.node, [file]);
    const node: RunningNode = { config, process, addresses: null };
    this.#nodes.set(nodeId, node);
    process.onMessage((message) => {
      if (message.kind === 'ready') node.addresses = { gossip: message.gossip, transport: message.transport };
      if (message.kind === 'failed') this.fail(`${nodeId}: ${message.line}`);
      if (this.#nodes.get(nodeId) !== node || !process.running) return;
      this.state.takeNode(nodeId, message, wallNowMs());
      for (const listener of this.#listeners) listener(nodeId, message);
    });
  }

  async #gossipAddress(nodeId: string): Promise<Address> {
    const ready = (): Address | undefined => this.#nodes.get(nodeId)?.addresses?.gossip;
    await this.until(`${nodeId} listens`, () => ready() !== undefined, bounds.start);
    return ready() as Address;
  }
}
