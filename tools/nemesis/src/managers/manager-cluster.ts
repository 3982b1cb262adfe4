/** A cluster of managers as real processes, with sessions and a bank in use, and what can be done to it. */
import { randomBytes } from 'node:crypto';
import { appendFile, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import type { Address } from '@cluster/core';
import {
  type CertificateAndKey,
  createAuthority,
  issueClientCertificate,
  issueNodeCertificate,
} from '@cluster/manager/certificates';
import type { Child, Supervisor } from '@cluster/programs';
import { formatEvidence } from '../history/evidence.ts';
import type { Network } from '../network.ts';
import type { Programs } from '../programs.ts';
import { type RunningNode, RunningNodes } from '../running-nodes.ts';
import { branches, total } from './bank.ts';
import { Greed } from './greed.ts';
import type {
  BankCount,
  FromManager,
  FromSessionClients,
  GreedReport,
  ManagerConfig,
  ManagerStatus,
  SessionLoad,
  ToManager,
  ToSessionClients,
} from './protocol.ts';

export interface ManagerClusterOptions {
  readonly nodeIds: readonly string[];
  /** For certificates and logs. */
  readonly folder: string;
  readonly programs: Programs;
  readonly processes: Supervisor;
  /** Null: everything is on loopback. */
  readonly network: Network | null;
  /** The file for what the nodes and the clients see beside the history. */
  readonly evidence: string;
  /** Whether nodes that do not reach each other go on over another one. Default: no. */
  readonly relay?: boolean | undefined;
  /** Whether a greedy client of a SQL database stands beside an ordinary one. */
  readonly greedy: boolean;
  readonly say: (text: string) => void;
  readonly signal: AbortSignal;
}

interface ManagerNode extends RunningNode<ToManager, FromManager> {
  isReady: boolean;
  status: ManagerStatus | null;
  isClosed: boolean;
  count: BankCount | null;
}

interface Addresses {
  readonly gossip: Address;
  readonly transport: Address;
}

const clusterName = 'nemesis';
const clientName = 'client';
const networkPorts = { gossip: 7000, transport: 7001 };
/** Half the default, so that a run sees more failovers. */
export const lifeTtlMs = 2000;
const boundsMs = { start: 60_000, role: 60_000, work: 60_000, finish: 180_000, agree: 60_000 };

export class ManagerCluster extends RunningNodes<ToManager, FromManager, ManagerNode> {
  readonly nodeIds: readonly string[];
  /** Reads are linearizable by the sessions' owners. */
  readonly leaseReads = 0;
  readonly #options: ManagerClusterOptions;
  readonly #gossipKeys = [randomBytes(32).toString('base64')];
  /** A node that was killed comes back to where it was. */
  readonly #addresses = new Map<string, Addresses>();
  #authority: CertificateAndKey | null = null;
  #client: Child<ToSessionClients, FromSessionClients> | null = null;
  #answers = 0;
  #owner: string | null = null;
  /** Of processes that have ended. */
  #transfersBefore = 0;
  readonly #failedOver: string[] = [];
  #isFinished = false;
  #greed: Greed | null = null;
  #orders = 0;

  constructor(options: ManagerClusterOptions) {
    super(options.signal);
    this.#options = options;
    this.nodeIds = options.nodeIds;
  }

  get network(): Network | null {
    return this.#options.network;
  }

  /** Null before the end, and without a greedy client. */
  get greedReport(): GreedReport | null {
    return this.#greed?.report ?? null;
  }

  say(text: string): void {
    this.#options.say(text);
  }

  /** Starts all nodes; done when all have a life. */
  async assemble(): Promise<void> {
    this.#authority = await createAuthority({ name: 'nemesis authority' });
    await appendFile(this.#options.evidence, formatEvidence({ type: 'bank', total }));
    const [first = '', ...others] = this.nodeIds;
    await this.start(first);
    await Promise.all(others.map((nodeId) => this.start(nodeId)));
    await this.#everybodyLives();
  }

  /** Starts the clients and the tellers; done when sessions answer and money moves. */
  async startLoad(
    load: Pick<SessionLoad, 'history' | 'counters' | 'seed' | 'clients' | 'countingClients'>,
  ): Promise<void> {
    const { folder, processes, programs, network, evidence, greedy } = this.#options;
    const authority = this.#authority;
    if (authority === null) throw new Error('The cluster must be assembled before the load starts.');
    const reachAs = async (clientId: string) => ({
      clusterName,
      tls: await issueClientCertificate(authority, { clusterName, clientId }),
      nodes: [...this.#addresses].map(([nodeId, { transport }]) => ({ nodeId, address: transport })),
    });
    const config: SessionLoad = { ...load, evidence, ...(await reachAs('nemesis')) };
    const file = join(folder, 'client.json');
    await writeFile(file, JSON.stringify(config), { mode: 0o600 });
    const client = processes.startNode<ToSessionClients, FromSessionClients>(
      'the client process',
      [programs.sessionClients, file],
      { onFailure: (line) => this.fail(line), prefix: network?.prefix(clientName) },
    );
    this.#client = client;
    client.onMessage((message) => {
      if (message.kind === 'progress') [this.#answers, this.#owner] = [message.answers, message.owner];
      if (message.kind === 'finished') {
        client.expectExit();
        this.#isFinished = true;
      }
      if (message.kind === 'failed') this.fail(`the client process: ${message.line}`);
    });
    for (const { process } of this.nodes.values()) process.send({ kind: 'open' });
    await this.writesGoOn();
    if (greedy)
      this.#greed = await Greed.begin({
        folder,
        processes,
        program: programs.sqlClient,
        prefix: network?.prefix(clientName),
        configOf: async (habit) => ({ habit, ...(await reachAs(habit)) }),
        onFailed: (line) => this.fail(line),
      });
  }

  /** Starts a node on whatever its folder holds; done when it has joined the others. */
  async start(nodeId: string): Promise<void> {
    await this.launch(nodeId);
    await this.#isReady(nodeId);
  }

  /** Starts a node, and leaves it to itself. */
  async launch(nodeId: string): Promise<void> {
    const { folder, processes, programs, network } = this.#options;
    const file = join(folder, `${nodeId}.json`);
    await writeFile(file, JSON.stringify(await this.#configOf(nodeId)), { mode: 0o600 });
    const process = processes.startNode<ToManager, FromManager>(nodeId, [programs.manager, file], {
      onFailure: (line) => this.fail(line),
      prefix: network?.prefix(nodeId),
    });
    const node: ManagerNode = {
      process,
      paused: false,
      isReady: false,
      status: null,
      isClosed: false,
      count: null,
    };
    this.#transfersBefore += this.nodes.get(nodeId)?.status?.transfers ?? 0;
    this.nodes.set(nodeId, node);
    process.onMessage((message) => {
      switch (message.kind) {
        case 'ready':
          this.#addresses.set(nodeId, message);
          node.isReady = true;
          // Its first start, or the load has begun meanwhile.
          if (this.#client !== null && !this.#isFinished) process.send({ kind: 'open' });
          return;
        case 'status':
          node.status = message.status;
          return;
        case 'failoverStarted':
          this.#failedOver.push(message.nodeId);
          return;
        case 'closed':
          node.isClosed = true;
          return;
        case 'counted':
          node.count = message.count;
          return;
        case 'failed':
          this.fail(`${nodeId}: ${message.line}`);
      }
    });
  }

  /** The node that leads the data's log, by its own word. */
  leader(): Promise<string> {
    return this.#whoever('leads', ({ leads }) => leads);
  }

  /** The node that answers beats, ends lives and carries out failovers. */
  controller(): Promise<string> {
    return this.#whoever('is the steward', ({ isController }) => isController);
  }

  /** The node that serves a session which is in use. */
  async owner(): Promise<string> {
    const isThere = (): boolean => this.#owner !== null && this.nodes.get(this.#owner)?.paused === false;
    await this.until('a session has an owner', isThere, boundsMs.role);
    return this.#owner ?? '';
  }

  /** The node dies when it has every yes for a transaction, and before or just after its decision is on the way. */
  async killDeciding(nodeId: string): Promise<void> {
    const node = this.nodes.get(nodeId);
    if (node === undefined) return;
    node.process.expectExit();
    node.process.send({ kind: 'dieDeciding' });
    await this.until(`${nodeId} dies while it decides`, () => !node.process.running, boundsMs.work);
    this.countKill(1);
  }

  /** Two nodes call each other from now on; done when both have had an answer. @returns after how long. */
  async callEachOther(a: string, b: string): Promise<number> {
    const beganMs = performance.now();
    const order = ++this.#orders;
    this.nodes.get(a)?.process.send({ kind: 'call', nodeId: b, order });
    this.nodes.get(b)?.process.send({ kind: 'call', nodeId: a, order });
    const hasAnswer = (nodeId: string): boolean => {
      const calls = this.nodes.get(nodeId)?.status?.calls;
      return calls?.order === order && calls.answered > 0;
    };
    const isDone = (): boolean => hasAnswer(a) && hasAnswer(b);
    await this.until(`${a} and ${b} call each other`, isDone, boundsMs.work);
    return performance.now() - beganMs;
  }

  /** Done when no connection goes over another node. @returns after how long. */
  async connectionsAreDirect(): Promise<number> {
    const beganMs = performance.now();
    const areDirect = (): boolean => [...this.nodes.values()].every(({ status }) => status?.relayed === 0);
    await this.until('every connection is direct again', areDirect, boundsMs.work);
    return performance.now() - beganMs;
  }

  /** Done when somebody has said that the failover of the node has begun. */
  async failoverBegins(nodeId: string): Promise<void> {
    const before = this.#failedOver.length;
    const hasBegun = (): boolean => this.#failedOver.slice(before).includes(nodeId);
    await this.until(`the failover of ${nodeId} begins`, hasBegun, boundsMs.role);
  }

  /** Ends every fault; done when all nodes have joined and live again. */
  async mend(): Promise<void> {
    await this.network?.heal();
    for (const [nodeId, { process, paused }] of this.nodes) {
      if (!process.running) await this.launch(nodeId);
      else if (paused) this.resume(nodeId);
    }
    await Promise.all(this.nodeIds.map((nodeId) => this.#isReady(nodeId)));
    await this.#everybodyLives();
  }

  /** Done when one more session has answered and one more transfer is done. */
  async writesGoOn(): Promise<void> {
    const before = { answers: this.#answers, transfers: this.#transfers };
    const goOn = (): boolean => this.#answers > before.answers && this.#transfers > before.transfers;
    await this.until('a session answers, and a transfer is done', goOn, boundsMs.work);
  }

  /** The clients and tellers end what is under way; every session is read once more. */
  async finishLoad(): Promise<void> {
    this.#client?.send({ kind: 'finish' });
    for (const { process } of this.nodes.values()) process.send({ kind: 'close' });
    const isOver = (): boolean => this.#isFinished && [...this.nodes.values()].every((node) => node.isClosed);
    await this.until('the clients and tellers have finished', isOver, boundsMs.finish);
    this.#greed?.finish();
    const hasReport = (): boolean => this.#greed?.report !== null;
    await this.until('the ordinary client says how long it waited', hasReport, boundsMs.finish);
  }

  /** Done when nothing is in doubt anywhere, with what each node holds as evidence; says whether all hold the same. */
  async replicasAgree(): Promise<boolean> {
    const nodes = [...this.nodes];
    let asked = 0;
    await this.until(
      'nothing is in doubt, and every node has counted its money',
      () => {
        const counts = nodes.map(([, { count }]) => count);
        if (counts.every((count) => count?.inDoubt.length === 0)) return true;
        if (asked > 0 && counts.includes(null)) return false;
        asked++;
        for (const [, node] of nodes) {
          node.count = null;
          node.process.send({ kind: 'count' });
        }
        return false;
      },
      boundsMs.agree,
      () => ` They say: ${JSON.stringify(nodes.map(([id, { count }]) => [id, count?.inDoubt ?? null]))}`,
    );
    const contents = nodes.map(([node, { count }]) =>
      branches.map((branch) => ({ node, branch, ...(count as BankCount).branches[branch] })),
    );
    const lines = contents.flat().map((one) => formatEvidence({ type: 'replica', ...one }));
    await appendFile(this.#options.evidence, lines.join(''));
    const held = contents.map((ofNode) =>
      JSON.stringify(ofNode.map(({ sum, transfers }) => [sum, transfers.toSorted()])),
    );
    return new Set(held).size === 1;
  }

  async stop(): Promise<void> {
    const running = [...this.nodes.values()].filter(({ process }) => process.running);
    for (const { process } of running) {
      process.expectExit();
      process.send({ kind: 'stop' });
    }
    await this.until('the nodes stop', () => running.every((one) => !one.process.running), boundsMs.start);
  }

  get #transfers(): number {
    const now = [...this.nodes.values()].reduce((sum, { status }) => sum + (status?.transfers ?? 0), 0);
    return this.#transfersBefore + now;
  }

  async #configOf(nodeId: string): Promise<ManagerConfig> {
    const { network, folder, evidence, greedy, programs } = this.#options;
    const host = network?.host(nodeId) ?? '127.0.0.1';
    const at = (port: number): Address => ({ host, port });
    const known =
      this.#addresses.get(nodeId) ??
      (network === null
        ? { gossip: at(0), transport: at(0) }
        : { gossip: at(networkPorts.gossip), transport: at(networkPorts.transport) });
    const others = [...this.#addresses].filter(([id]) => id !== nodeId);
    return {
      nodeId,
      clusterName,
      voters: this.nodeIds,
      bind: known.gossip,
      transportBind: known.transport,
      seeds: others.map(([, { gossip }]) => `${gossip.host}:${gossip.port}`),
      dataDir: join(folder, nodeId),
      lifeTtlMs,
      relay: this.#options.relay ?? false,
      tls: await issueNodeCertificate(this.#authority as CertificateAndKey, { clusterName, nodeId }),
      gossipKeys: this.#gossipKeys,
      evidence,
      sqlWorker: greedy ? programs.sqlWorker : null,
    };
  }

  async #isReady(nodeId: string): Promise<void> {
    const isReady = (): boolean => this.nodes.get(nodeId)?.isReady === true;
    await this.until(`${nodeId} has joined`, isReady, boundsMs.start);
  }

  async #everybodyLives(): Promise<void> {
    const alive = (): boolean =>
      this.nodeIds.every((nodeId) => this.nodes.get(nodeId)?.status?.holdsLease === true);
    await this.until('every node has a lease', alive, boundsMs.role);
  }

  async #whoever(what: string, is: (status: ManagerStatus) => boolean): Promise<string> {
    const find = (): string | undefined =>
      [...this.nodes].find(
        ([, { process, paused, status }]) => process.running && !paused && status !== null && is(status),
      )?.[0];
    await this.until(`somebody ${what}`, () => find() !== undefined, boundsMs.role);
    return find() ?? '';
  }
}
