/** Real managers in the test's process, on loopback. Other packages import this as `@cluster/manager/testing/cluster`. */
import { randomBytes } from 'node:crypto';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { formatAddress, silentLogger } from '@cluster/core';
import { Transport } from '@cluster/transport';
import { onTestFinished, vi } from 'vitest';
import {
  type CertificateAndKey,
  createAuthority,
  issueClientCertificate,
  issueNodeCertificate,
} from '../src/node/authority.ts';
import { ClusterClient, type ConnectOptions } from '../src/node/connect.ts';
import { ClusterNetworkManager, type CreateOptions, type SimpleCreateOptions } from '../src/node/create.ts';

type Options = CreateOptions | SimpleCreateOptions;

/**
 * Options of `create()`. A function is called at each start of a node, so it can open databases: `(dir) => ({ database: sqlite({ dir }) })`.
 * `dir` is `cluster.path(nodeId)`. The Raft log is in memory unless `dataDir` or a database puts it on disk.
 */
export type NodeOptions = Options | ((dir: string, nodeId: string) => Options);

interface Started {
  readonly node: ClusterNetworkManager;
  readonly options: readonly NodeOptions[];
  readonly addresses: Pick<CreateOptions, 'bind' | 'transport'>;
}

const clusterName = 'cluster';

/** Starts and joins these voters, until the end of the current test. */
export async function startCluster(
  voters: readonly string[] = [],
  options?: NodeOptions,
): Promise<TestCluster> {
  const cluster = new TestCluster(options);
  onTestFinished(() => cluster.stop());
  await cluster.start(voters);
  return cluster;
}

/** Starts the single node `a`, until the end of the current test. */
export async function startNode(options: NodeOptions = {}): Promise<ClusterNetworkManager> {
  return (await startCluster()).startNode('a', options);
}

/**
 * Runs `start`, which starts one node and nothing else.
 * @returns a function that crashes the node as its peers see it: the connections close first, so no call in flight gets a response.
 */
export async function crashable(start: () => Promise<ClusterNetworkManager>): Promise<() => Promise<void>> {
  const started = vi.spyOn(Transport.prototype, 'start');
  try {
    const node = await start();
    const transport = started.mock.contexts[0] as Transport;
    return async () => {
      await transport.stop();
      await node.stop();
    };
  } finally {
    started.mockRestore();
  }
}

/**
 * Owns nodes, clients, their CA and a temporary directory. The system chooses the ports. A test file that creates one itself calls
 * `stop()` in `afterAll` or `afterEach`.
 */
export class TestCluster {
  readonly #options: NodeOptions;
  readonly #gossipKeys = [randomBytes(32).toString('base64')];
  /** Includes the nodes that are still starting, or have failed to. */
  readonly #created: Promise<ClusterNetworkManager>[] = [];
  readonly #started = new Map<string, Started>();
  readonly #deferred: (() => unknown)[] = [];
  #voters: Pick<CreateOptions, 'voters'> = {};
  #authority: Promise<CertificateAndKey> | null = null;
  #directory: string | null = null;

  /** @param options of every node. Those of a single node override them. */
  constructor(options: NodeOptions = {}) {
    this.#options = options;
  }

  /** The running nodes, ordered by ID. */
  get nodes(): readonly ClusterNetworkManager[] {
    const all = [...this.#started.keys()].toSorted().map((nodeId) => this.node(nodeId));
    return all.filter(({ state }) => state.startsWith('running'));
  }

  /** The node that was last started with this ID, even if it has stopped. */
  node(nodeId: string): ClusterNetworkManager {
    return this.#startedAs(nodeId).node;
  }

  /** A path in the temporary directory. */
  path(...names: readonly string[]): string {
    this.#directory ??= mkdtempSync(join(tmpdir(), 'cluster-'));
    return join(this.#directory, ...names);
  }

  /** Starts the voters concurrently, and joins them. Later nodes get the same `voters`. It does not wait for a leader. */
  async start(voters: readonly string[]): Promise<void> {
    if (voters.length > 0) this.#voters = { voters };
    const nodes = await Promise.all(voters.map((nodeId) => this.startNode(nodeId)));
    // One at a time, so that no node has to wait for gossip to learn of another.
    for (const [at, node] of nodes.entries()) await joinThrough(node, nodes.slice(0, at));
  }

  /** Starts a node that joins no other. */
  async startNode(nodeId: string, ...options: readonly NodeOptions[]): Promise<ClusterNetworkManager> {
    const created = this.#create(nodeId, options);
    this.#created.push(created);
    const node = await created;
    await node.start();
    const addresses = { bind: node.gossipAddress, transport: { bind: node.transportAddress } };
    this.#started.set(nodeId, { node, options, addresses });
    return node;
  }

  /** Starts a node that joins the running ones. The Raft configuration does not change. */
  async join(nodeId: string, ...options: readonly NodeOptions[]): Promise<ClusterNetworkManager> {
    const seeds = this.nodes;
    const node = await this.startNode(nodeId, ...options);
    await joinThrough(node, seeds);
    return node;
  }

  /** Stops a node if it is running, and starts it again with the same options, ports and directory. */
  async restart(nodeId: string): Promise<ClusterNetworkManager> {
    const { node, options, addresses } = this.#startedAs(nodeId);
    await node.stop();
    return this.join(nodeId, addresses, ...options);
  }

  async nodeCertificate(nodeId: string): ReturnType<typeof issueNodeCertificate> {
    return issueNodeCertificate(await this.#ca(), { clusterName, nodeId });
  }

  /** What a client needs to connect to the running nodes. */
  async clientOptions(clientId: string): Promise<ConnectOptions> {
    return {
      clusterName,
      tls: await issueClientCertificate(await this.#ca(), { clusterName, clientId }),
      nodes: this.nodes.map(({ nodeId, transportAddress }) => ({ nodeId, address: transportAddress })),
    };
  }

  async connect(clientId: string, options: Partial<ConnectOptions> = {}): Promise<ClusterClient> {
    const client = await ClusterClient.connect({ ...(await this.clientOptions(clientId)), ...options });
    this.defer(() => client.stop());
    return client;
  }

  /** Adds a cleanup step that runs before the nodes stop, such as closing a SQL server. */
  defer(cleanup: () => unknown): void {
    this.#deferred.push(cleanup);
  }

  /** Stops everything and removes the directory, even if a step fails. The cluster is then empty, and can be used again. */
  async stop(): Promise<void> {
    const closed = await Promise.allSettled(this.#deferred.splice(0).map(async (cleanup) => cleanup()));
    // A failure of `create()` has already been thrown at the test.
    const stopped = await Promise.allSettled(
      this.#created.splice(0).map(async (created) => (await created.catch(() => null))?.stop()),
    );
    if (this.#directory !== null) rmSync(this.#directory, { recursive: true, force: true });
    this.#directory = null;
    this.#voters = {};
    this.#started.clear();
    for (const result of [...closed, ...stopped]) if (result.status === 'rejected') throw result.reason;
  }

  async #create(nodeId: string, own: readonly NodeOptions[]): Promise<ClusterNetworkManager> {
    const options: CreateOptions = {
      nodeId,
      clusterName,
      tls: await this.nodeCertificate(nodeId),
      gossipKeys: this.#gossipKeys,
      logger: silentLogger,
      ...this.#voters,
    };
    for (const one of [this.#options, ...own])
      Object.assign(options, typeof one === 'function' ? one(this.path(nodeId), nodeId) : one);
    const { dataDir, database, shards, stateMachine } = options;
    const parts = [
      database,
      stateMachine,
      ...(Array.isArray(shards) ? shards : []).map((one) => one.database),
    ];
    const isOnDisk = dataDir !== undefined || parts.some((part) => Object(part).logDir !== undefined);
    return ClusterNetworkManager.create({ inMemory: !isOnDisk, ...options });
  }

  #ca(): Promise<CertificateAndKey> {
    return (this.#authority ??= createAuthority());
  }

  #startedAs(nodeId: string): Started {
    const started = this.#started.get(nodeId);
    if (started === undefined) throw new Error(`The test has started no node ${nodeId}.`);
    return started;
  }
}

async function joinThrough(
  node: ClusterNetworkManager,
  seeds: readonly ClusterNetworkManager[],
): Promise<void> {
  if (seeds.length > 0)
    await node.joinCluster(seeds.map(({ gossipAddress }) => formatAddress(gossipAddress)));
}
