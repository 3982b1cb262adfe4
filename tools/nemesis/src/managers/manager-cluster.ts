/** A cluster of managers as real processes, under a session and bank workload, and the faults that can be injected into it. */
import { appendFile, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { issueClientCertificate } from '@cluster/manager/certificates';
import type { Child } from '@cluster/programs';
import { formatEvidence } from '../history/evidence.ts';
import { branches, total } from './bank.ts';
import { Greed } from './greed.ts';
import { boundsMs, clusterName, ManagerNodes, type ManagerNodesOptions } from './manager-nodes.ts';
import type {
  BankCount,
  FromManager,
  FromSessionClients,
  GreedReport,
  ManagerStatus,
  SessionLoad,
  ToManager,
  ToSessionClients,
} from './protocol.ts';

export interface ManagerClusterOptions extends ManagerNodesOptions {
  /** The file for what the nodes and the clients see beside the history. */
  readonly evidence: string;
  /** Whether a greedy SQL client runs beside an ordinary one. */
  readonly greedy: boolean;
}

const clientName = 'client';
/** Half the default, so that a run sees more failovers. */
export const lifeTtlMs = 2000;

export class ManagerCluster extends ManagerNodes<ToManager, FromManager, ManagerStatus> {
  readonly #options: ManagerClusterOptions;
  #client: Child<ToSessionClients, FromSessionClients> | null = null;
  #answers = 0;
  #owner: string | null = null;
  #transfers = 0;
  readonly #failedOver: string[] = [];
  readonly #closed = new Set<string>();
  readonly #counts = new Map<string, BankCount>();
  #isFinished = false;
  #greed: Greed | null = null;
  #orders = 0;

  constructor(options: ManagerClusterOptions) {
    super(options);
    this.#options = options;
  }

  /** Null before the end, and without a greedy client. */
  get greedReport(): GreedReport | null {
    return this.#greed?.report ?? null;
  }

  /** Starts the clients and the tellers; resolves when sessions respond and transfers commit. */
  async startLoad(
    load: Pick<SessionLoad, 'history' | 'counters' | 'seed' | 'clients' | 'countingClients'>,
  ): Promise<void> {
    const { folder, processes, programs, network, evidence, greedy } = this.#options;
    const authority = await this.authority;
    await appendFile(evidence, formatEvidence({ type: 'bank', total }));
    const reachAs = async (clientId: string) => ({
      clusterName,
      tls: await issueClientCertificate(authority, { clusterName, clientId }),
      nodes: [...this.addresses].map(([nodeId, { transport }]) => ({ nodeId, address: transport })),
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

  /** The lease controller: it answers heartbeats, expires node leases and carries out failovers. */
  controller(): Promise<string> {
    return this.whoever('is the steward', ({ isController }) => isController);
  }

  /** The node that serves a session which is in use. */
  async owner(): Promise<string> {
    const isThere = (): boolean => this.#owner !== null && this.nodes.get(this.#owner)?.paused === false;
    await this.until('a session has an owner', isThere, boundsMs.role);
    return this.#owner ?? '';
  }

  /** The node dies when it has all yes votes for a transaction, before or just after it sends its decision. */
  async killDeciding(nodeId: string): Promise<void> {
    const node = this.nodes.get(nodeId);
    if (node === undefined) return;
    node.process.expectExit();
    node.process.send({ kind: 'dieDeciding' });
    await this.until(`${nodeId} dies while it decides`, () => !node.process.running, boundsMs.work);
    this.countKill(1);
  }

  /** Two nodes call each other from now on; resolves when both have had a response. @returns the time that took. */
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

  /** Resolves when no connection is relayed. @returns the time that took. */
  async connectionsAreDirect(): Promise<number> {
    const beganMs = performance.now();
    const areDirect = (): boolean => [...this.nodes.values()].every(({ status }) => status?.relayed === 0);
    await this.until('every connection is direct again', areDirect, boundsMs.work);
    return performance.now() - beganMs;
  }

  /** Resolves when a node reports that the failover of this node has begun. */
  async failoverBegins(nodeId: string): Promise<void> {
    const before = this.#failedOver.length;
    const hasBegun = (): boolean => this.#failedOver.slice(before).includes(nodeId);
    await this.until(`the failover of ${nodeId} begins`, hasBegun, boundsMs.role);
  }

  /** Resolves after one more session response and one more committed transfer. */
  async writesGoOn(): Promise<void> {
    const before = { answers: this.#answers, transfers: this.#transfers };
    const goOn = (): boolean => this.#answers > before.answers && this.#transfers > before.transfers;
    await this.until('a session answers, and a transfer is done', goOn, boundsMs.work);
  }

  /** The clients and tellers finish their in-flight operations; every session is read once more. */
  async finishLoad(): Promise<void> {
    this.#client?.send({ kind: 'finish' });
    for (const { process } of this.nodes.values()) process.send({ kind: 'close' });
    const isOver = (): boolean => this.#isFinished && this.#closed.size === this.nodes.size;
    await this.until('the clients and tellers have finished', isOver, boundsMs.finish);
    this.#greed?.finish();
    const hasReport = (): boolean => this.#greed?.report !== null;
    await this.until('the ordinary client says how long it waited', hasReport, boundsMs.finish);
  }

  /** Resolves when no transaction is in doubt, recording each node's state as evidence; returns whether the states are equal. */
  async replicasAgree(): Promise<boolean> {
    const { nodeIds } = this;
    let asked = 0;
    await this.until(
      'nothing is in doubt, and every node has counted its money',
      () => {
        const counts = nodeIds.map((id) => this.#counts.get(id) ?? null);
        if (counts.every((count) => count?.inDoubt.length === 0)) return true;
        if (asked > 0 && counts.includes(null)) return false;
        asked++;
        this.#counts.clear();
        for (const { process } of this.nodes.values()) process.send({ kind: 'count' });
        return false;
      },
      boundsMs.agree,
      () => ` They say: ${JSON.stringify(nodeIds.map((id) => [id, this.#counts.get(id)?.inDoubt ?? null]))}`,
    );
    const contents = nodeIds.map((node) =>
      branches.map((branch) => ({ node, branch, ...(this.#counts.get(node) as BankCount).branches[branch] })),
    );
    const lines = contents.flat().map((one) => formatEvidence({ type: 'replica', ...one }));
    await appendFile(this.#options.evidence, lines.join(''));
    const held = contents.map((ofNode) =>
      JSON.stringify(ofNode.map(({ sum, transfers }) => [sum, transfers.toSorted()])),
    );
    return new Set(held).size === 1;
  }

  async allAreHealthy(): Promise<void> {
    const alive = (): boolean =>
      this.nodeIds.every((nodeId) => this.nodes.get(nodeId)?.status?.holdsLease === true);
    await this.until('every node has a lease', alive, boundsMs.role);
  }

  protected programOf(): { readonly program: string; readonly settings: object } {
    const { evidence, greedy, programs } = this.#options;
    const sqlWorker = greedy ? programs.sqlWorker : null;
    return { program: programs.manager, settings: { lifeTtlMs, evidence, sqlWorker } };
  }

  protected heard(nodeId: string, message: FromManager, before: ManagerStatus | null): void {
    // The load may have begun before this start.
    if (message.kind === 'ready' && this.#client !== null && !this.#isFinished)
      this.nodes.get(nodeId)?.process.send({ kind: 'open' });
    if (message.kind === 'status') this.#transfers += message.status.transfers - (before?.transfers ?? 0);
    if (message.kind === 'failoverStarted') this.#failedOver.push(message.nodeId);
    if (message.kind === 'closed') this.#closed.add(nodeId);
    if (message.kind === 'counted') this.#counts.set(nodeId, message.count);
  }
}
