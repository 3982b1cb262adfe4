// Whole nodes in virtual time, each with settings of its own, for tests of how a cluster forms and repairs itself.
import { World } from '@cluster/sim';
import { KvDatabase } from '@cluster/transactions/testing';
import type { ManagerConfigInput } from '../src/generated/options.ts';
import type { ShardsSetting } from '../src/replication/databases.ts';
import { simulatedManager, type SimulatedOptions } from '../src/simulated.ts';

export type Manager = ReturnType<typeof simulatedManager>;

/** Few heartbeats, so that a minute passes quickly. */
const raft = { heartbeatMs: 200, electionTimeoutMinMs: 600, electionTimeoutMaxMs: 1000 };

export class SimulatedCluster {
  readonly world = this.createWorld();
  /** Log lines at `warn` and above, as `node: message`. */
  readonly warnings: string[] = [];
  /** Those at `info`. */
  readonly infos: string[] = [];
  /** The contents of the files that `backup()` has written, by path. */
  readonly backups = new Map<string, Uint8Array>();
  /** A node with a shard opens the control store at its start. */
  hasShard = true;
  /** Further shards have the groups from 4 on. */
  shardCount = 1;
  /** Awaited after the first chunk of a backup. */
  backupDelay = async (): Promise<void> => undefined;
  /** The nodes that start without a data directory. */
  readonly inMemory = new Set<string>();
  /** False: the nodes have no database, as in the README. */
  hasDatabase = true;
  /** Creates the main database of a node. */
  createDatabase: (name: string) => KvDatabase = () => new KvDatabase();
  createShard: (name: string) => KvDatabase = () => new KvDatabase();
  /** Further options of a node, such as a `stateMachine` or `participants`. Called at each start. */
  createOptions: (name: string) => SimulatedOptions<ShardsSetting> = () => ({});
  /** Gets every log line. */
  onLog: (name: string, message: string, fields: unknown) => void = () => undefined;
  readonly #managers = new Map<string, Manager>();
  readonly #configs = new Map<string, ManagerConfigInput>();

  /** Declares the machines, so that their addresses are known before any of them starts. */
  constructor(...names: readonly string[]) {
    for (const name of names)
      this.world.spawn(
        name,
        (ports) => {
          const log = (level: string, message: string, fields?: unknown): void => {
            if (level === 'warn' || level === 'error') this.warnings.push(`${name}: ${message}`);
            else if (level === 'info') this.infos.push(`${name}: ${message}`);
            this.onLog(name, message, fields);
          };
          const shards = Array.from({ length: this.hasShard ? this.shardCount : 0 }, (_, at) => ({
            group: 3 + at,
            name: at === 0 ? 'stock' : `stock${at}`,
            database: this.createShard(name),
          }));
          const options = {
            config: { raft, ...this.#configs.get(name) },
            ...(this.hasDatabase && { database: this.createDatabase(name), shards }),
            inMemory: this.inMemory.has(name),
            writeBackup: async (path: string, chunks: AsyncIterable<Uint8Array>) => {
              const parts: Uint8Array[] = [];
              for await (const chunk of chunks) if (parts.push(chunk) === 1) await this.backupDelay();
              this.backups.set(path, Buffer.concat(parts));
            },
            ...this.createOptions(name),
          };
          this.#managers.set(name, simulatedManager({ ...ports, logger: { log } }, options));
          return {};
        },
        { down: true },
      );
  }

  protected createWorld(): World {
    return new World({ seed: 7 });
  }

  at(name: string): Manager {
    return this.#managers.get(name) as Manager;
  }

  seeds(...names: readonly string[]): string[] {
    return names.map((name) => `${this.world.addressOf(name)}:7946`);
  }

  /** Starts the node, or restarts it. Without `config` it keeps its last settings. */
  async start(name: string, config?: ManagerConfigInput): Promise<void> {
    if (config !== undefined) this.#configs.set(name, config);
    if (this.world.isUp(name)) this.world.crash(name);
    this.world.restart(name);
    await this.world.settle(this.at(name).start());
  }

  /** Stops the node gracefully, and ends its process. */
  async leave(name: string): Promise<void> {
    await this.world.settle(this.at(name).leave());
    await this.world.settle(this.at(name).stop());
    this.world.crash(name);
  }

  wipe(name: string): void {
    this.world.perform({ type: 'wipe', node: name });
  }

  /** Deletes a directory of a node that is down. */
  removeDirectory(name: string, path: string): void {
    const { names } = this.world.diskOf(name);
    if (names.get(path) === 'directory')
      for (const child of names.list(path)) this.removeDirectory(name, `${path}/${child}`);
    names.force(path, null);
  }

  join(name: string, ...others: readonly string[]): Promise<number> {
    return this.world.settle(this.at(name).joinCluster(this.seeds(...others)));
  }

  /** Starts the nodes with the same settings, each with all of them in `join`. */
  async startAll(names: readonly string[], config: ManagerConfigInput): Promise<void> {
    for (const name of names) await this.start(name, { join: this.seeds(...names), ...config });
  }

  async isReady(name: string): Promise<boolean> {
    return (await this.at(name).healthCheck()).ready;
  }

  async untilReady(...names: readonly string[]): Promise<void> {
    for (const name of names) await this.until(`${name} is ready`, () => this.isReady(name));
  }

  /** The error code of a call or `ok`, and how long it took. */
  async outcome(call: Promise<unknown>): Promise<{ readonly code: string; readonly tookMs: number }> {
    const beganMs = this.world.nowMs;
    const settled = call.then(
      () => 'ok',
      ({ code }: { readonly code: string }) => code,
    );
    return { code: await this.world.settle(settled), tookMs: this.world.nowMs - beganMs };
  }

  /** Gives every link this round-trip time and bandwidth. */
  setLinks(roundTripMs: number, megabitsPerSecond = Infinity): void {
    const delayMinMs = roundTripMs / 2;
    const bytesPerSecond = megabitsPerSecond * 125_000;
    this.world.setNetwork({ delayMinMs, delayMeanMs: delayMinMs * 1.02, bytesPerSecond });
  }

  /** The first value of the result, or the error code. */
  query(name: string, sql: string, timeoutMs = 20_000): Promise<unknown> {
    const result = this.at(name).query(sql, { timeoutMs, consistency: 'linearizable' });
    return this.world.settle(
      result.then(
        ({ rows }) => (sql.startsWith('SET') ? 'ok' : rows[0]?.[0]),
        ({ code }: { readonly code: string }) => code,
      ),
    );
  }

  /** The voters according to this node, such as `n1,n2,n3`. */
  voters(name: string): string {
    return this.at(name).leadership.status().voters.join();
  }

  /** The details of the failing health checks, by name. */
  async failing(name: string): Promise<Readonly<Record<string, string>>> {
    const { checks } = await this.at(name).healthCheck();
    return Object.fromEntries(checks.filter(({ ok }) => !ok).map((check) => [check.name, check.detail]));
  }

  async until(what: string, isTrue: () => boolean | Promise<boolean>, withinMs = 60_000): Promise<void> {
    for (const endMs = this.world.nowMs + withinMs; !(await isTrue()); await this.world.pass(100))
      if (this.world.nowMs > endMs) throw new Error(`not within ${withinMs} ms: ${what}`);
  }
}
