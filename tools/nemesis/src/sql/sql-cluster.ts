/** A cluster of SQL nodes as real processes, under the list-append workload. */
import type { ClientAccess } from '@cluster/programs/cluster';
import { boundsMs, FaultyCluster, type FaultyClusterOptions } from '../faulty-cluster.ts';
import type { FromSqlNode, SqlNodeSettings, SqlNodeStatus, ToSqlNode } from './protocol.ts';

export interface SqlClusterOptions extends FaultyClusterOptions, SqlNodeSettings {
  /** The node program of the last release. The first node always runs it, and the last one at every other start. */
  readonly releasedNode: string | null;
}

export class SqlCluster extends FaultyCluster<ToSqlNode, FromSqlNode, SqlNodeStatus> {
  readonly #options: SqlClusterOptions;
  readonly #closed = new Set<string>();
  readonly #digests = new Map<string, string>();
  readonly #corrupt = new Set<string>();
  #load: { readonly history: string; readonly access: ClientAccess } | null = null;
  #lastNodeStarts = 0;
  #writes = 0;
  #unusedPaths: readonly string[] | null = null;

  constructor(options: SqlClusterOptions) {
    super(options);
    this.#options = options;
  }

  /** Starts the clients; done when an interactive transaction has committed. */
  async startLoad({ history }: { readonly history: string }): Promise<void> {
    this.#load = { history, access: await this.clientAccess('lists') };
    this.#open();
    const hasCommitted = (): boolean => this.#unusedPaths?.includes('process interactive write') === false;
    await this.until('an interactive transaction has committed', hasCommitted, boundsMs.finish);
  }

  /** Done when this many more writes have been acknowledged. */
  async writesGoOn(count = 1): Promise<void> {
    const goal = this.#writes + count;
    await this.until('writes are acknowledged', () => this.#writes >= goal, boundsMs.work, this.#problems);
  }

  /** Done when every node is a voter that is ready, and needs no repair. */
  async allAreHealthy(): Promise<void> {
    const areHealthy = (): boolean => this.#statuses.every((status) => status?.problems.length === 0);
    await this.until('every node is healthy', areHealthy, boundsMs.role, this.#problems);
  }

  /** Done when the node has found its database corrupt by itself. */
  async reportsCorruption(nodeId: string): Promise<void> {
    this.#corrupt.delete(nodeId);
    await this.until(`${nodeId} reports corruption`, () => this.#corrupt.has(nodeId), boundsMs.work);
  }

  /** Stops the clients, once every kind of transaction has committed at some node. */
  async finishLoad(): Promise<void> {
    const unused = (): string => ` Not yet: ${this.#unusedPaths?.join(', ')}`;
    await this.until(
      'every kind of transaction has committed',
      () => this.#unusedPaths?.length === 0,
      boundsMs.finish,
      unused,
    );
    this.send({ kind: 'close' });
    await this.until(
      'the clients have finished',
      () => this.#closed.size === this.nodes.size,
      boundsMs.finish,
    );
  }

  /** Each node reads all lists from its own replica, and records that in the history. */
  async replicasAgree(): Promise<boolean> {
    const history = this.#load?.history ?? '';
    this.send({ kind: 'scan', history });
    await this.until(
      'every node has read all lists',
      () => this.#digests.size === this.nodes.size,
      boundsMs.agree,
    );
    return new Set(this.#digests.values()).size === 1;
  }

  protected programOf(nodeId: string): { readonly program: string; readonly settings: SqlNodeSettings } {
    const { programs, readsStale, releasedNode } = this.#options;
    const isOlder =
      nodeId === this.nodeIds.at(-1) ? this.#lastNodeStarts++ % 2 === 1 : nodeId === this.nodeIds[0];
    if (releasedNode !== null) this.say(`${nodeId} runs the ${isOlder ? 'last release' : 'current sources'}`);
    return { program: (isOlder ? releasedNode : null) ?? programs.sqlNode, settings: { readsStale } };
  }

  protected heard(nodeId: string, message: FromSqlNode, before: SqlNodeStatus | null): void {
    if (message.kind === 'closed') this.#closed.add(nodeId);
    if (message.kind === 'scanned') this.#digests.set(nodeId, message.digest);
    if (message.kind === 'corrupt') this.#corrupt.add(nodeId);
    if (message.kind === 'logged') this.say(`${nodeId} logs: ${message.line}`);
    if (message.kind !== 'status') return;
    this.#writes += message.status.writes - (before?.writes ?? 0);
    const { unusedPaths } = message.status;
    if (unusedPaths !== null)
      this.#unusedPaths = unusedPaths.filter((path) => this.#unusedPaths?.includes(path) ?? true);
    // A new process has a new URL.
    if (before === null) this.#open();
  }

  get #statuses(): readonly (SqlNodeStatus | null)[] {
    return this.nodeIds.map((nodeId) => this.nodes.get(nodeId)?.status ?? null);
  }

  readonly #problems = (): string =>
    ` They say: ${JSON.stringify(this.#statuses.map((status) => status?.problems ?? null))}`;

  #open(): void {
    const load = this.#load;
    if (load === null) return;
    const urls = this.#statuses.flatMap((status) => status?.url ?? []);
    for (const { process, status } of this.nodes.values())
      if (process.running && status !== null) process.send({ kind: 'open', ...load, urls });
  }
}
