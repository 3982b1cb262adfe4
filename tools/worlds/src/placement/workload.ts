/** Appends, reads and cross-shard transfers from every kind of caller, and the history of what they have seen. */
import { ClusterError, Prng } from '@cluster/core';
import type { QueryOptions } from '@cluster/manager';
import { History, type Pending } from '../cluster/history.ts';
import { appendSql, readSql } from '../cluster/list-database.ts';
import { pick, sample } from '../cluster/mix.ts';
import { type Manager, NodeProcess, shardName } from '../cluster/node-process.ts';
import type { Process } from '../cluster/process.ts';
import { errorText } from '../cluster/result.ts';
import { type ClientApi, codeOf } from '../cluster/workloads/operation.ts';
import { createTableSql } from '../cluster/workloads/sql.ts';
import type { Fleet } from './fleet.ts';
import { invariants } from './invariants.ts';

const thinkMs = 900;
const inFlightMax = 4;
const kinds = ['append', 'append', 'append', 'read', 'staleRead', 'transfer', 'transfer'] as const;

type Kind = (typeof kinds)[number] | 'lockedAppend';

/** Only placed shards wait. With `replicas: 'all'`, a read fails on a node that has just joined, and a transaction on one that is removed. */
const unplacedCodes = new Set(['MANAGER_NO_ENDPOINT', 'MANAGER_TRANSACTION_REFUSED']);

/** The caller of an operation. */
type Caller = Pick<Process<unknown>, 'isStopping' | 'name'>;

export async function readList(api: ClientApi, group: number, key: number): Promise<string[]> {
  const { rows } = await api.query(readSql(key), { group });
  return rows.map(([element]) => String(element));
}

export class Workload {
  readonly history: History;
  isActive = false;
  hasTransfers = true;
  readonly #fleet: Fleet;
  readonly #prng: Prng;
  readonly #batchPrng: Prng;
  /** The list that each available shard uses. A restore or recovery may lose writes, so the shard then gets a new list. */
  readonly #keys = new Map<number, number>();
  readonly #acknowledged = new Map<number, string[]>();
  readonly #inFlight = new Set<{ readonly process: Process<ClientApi> }>();
  /** The operations that write, with their shards and times. A transaction may be refused because of one that overlaps it. */
  readonly #writes: { readonly groups: readonly number[]; endedMs: number }[] = [];
  readonly #abandoned = new Set<number>();
  #operations = 0;

  constructor(fleet: Fleet, history: History = new History()) {
    this.history = history;
    this.#fleet = fleet;
    this.#prng = fleet.world.prng.fork('workload');
    this.#batchPrng = Prng.fromSeed(fleet.world.seed, 'batches');
    this.resume(...fleet.groups);
  }

  get callers(): Process<ClientApi>[] {
    const { members, runningServices } = this.#fleet;
    const serving = members.flatMap(({ process }) =>
      process?.isServing === true && process.isAlive && !process.isStopping ? [process] : [],
    );
    return [...serving, ...runningServices];
  }

  get inFlight(): number {
    return [...this.#inFlight].filter(({ process }) => process.isAlive).length;
  }

  keyOf(group: number): number {
    return this.#keys.get(group) as number;
  }

  /** All lists that a shard has used. */
  keysOf(group: number): number[] {
    return [...this.#acknowledged.keys()].filter((key) => key % 100 === group);
  }

  /** Whether a restore, a recovery or a reverted disk may have cost the shard some writes. */
  mayHaveLost(group: number): boolean {
    return this.#abandoned.has(group);
  }

  acknowledgedIn(group: number): string[] {
    return [...(this.#acknowledged.get(this.keyOf(group)) ?? [])];
  }

  /** Stops using these shards. The outcomes of their operations in flight stay unknown. */
  abandon(...groups: readonly number[]): void {
    for (const group of groups) {
      this.#keys.delete(group);
      this.#abandoned.add(group);
    }
  }

  resume(...groups: readonly number[]): void {
    for (const group of groups) {
      const key = 100 * this.#acknowledged.size + group;
      this.#keys.set(group, key);
      this.#acknowledged.set(key, []);
    }
  }

  /** Resolves once the shards have their tables. The operations then continue until the end of the run. */
  async start(): Promise<void> {
    const fleet = this.#fleet;
    for (const group of fleet.mix.database === 'sqlite' ? fleet.groups : [])
      await fleet.expect(invariants.serves, async () => {
        const result = await fleet.anyHost().call((manager) => manager.query(createTableSql, { group }));
        return result.ok ? null : `CREATE TABLE in group ${group}: ${result.error}`;
      });
    this.isActive = fleet.operator.clients.isActive = true;
    void this.#run();
  }

  async #run(): Promise<never> {
    for (;;) {
      this.begin();
      await this.#fleet.world.wait(this.#prng.exponential(thinkMs));
    }
  }

  /** Begins one operation, by default in any shard and at any caller. */
  begin(preferred?: number, node?: string, kind?: Kind): void {
    const { callers } = this;
    const process = callers.find(({ name }) => name === node) ?? this.#prng.pick(callers);
    const order = sample(this.#prng, [...this.#keys.keys()], Infinity);
    const [group, other] = order.toSorted((a, b) => Number(b === preferred) - Number(a === preferred));
    if (process !== undefined && group !== undefined && this.inFlight < inFlightMax)
      this.#begin(kind ?? pick(this.#prng, kinds), process, group, other);
  }

  /** A transaction holds the write lock of a shard for a while, and every caller then uses the shard. */
  contend(group: number): void {
    const [{ callers }, prng] = [this, this.#prng];
    const holder = prng.pick(callers.filter((one) => one instanceof NodeProcess));
    if (holder === undefined || this.inFlight >= 4 * inFlightMax) return;
    this.#begin('lockedAppend', holder, group);
    for (const process of callers)
      for (const kind of ['append', pick(prng, ['read', 'staleRead'] as const)] as const)
        this.#fleet.world.after(prng.exponential(150), () => this.#begin(kind, process, group));
  }

  #begin(kind: Kind, process: Process<ClientApi>, group: number, other?: number): void {
    if (!this.isActive || !process.isAlive || process.isStopping) return;
    const entry = { process };
    const perform = async (): Promise<unknown> => {
      if (this.hasTransfers && process instanceof NodeProcess) {
        if (kind === 'lockedAppend') return this.#lockedAppend(process, group);
        if (kind === 'transfer' && other !== undefined) return this.transfer(process, [group, other]);
      }
      if (kind === 'staleRead') return this.#staleRead(process, group);
      if (this.#fleet.mix.sendsBatches === true && this.#batchPrng.chance(0.5))
        return this.#batch(process, group);
      return kind === 'read' ? this.read(process, group) : this.append(process, group);
    };
    const end = (): boolean => this.#inFlight.delete(entry);
    this.#inFlight.add(entry);
    process.clock.setTimer(0, () => void perform().then(end, end));
  }

  /** Reads and writes of one turn. Some writes are cancelled, so that a retry has only a part of its batch. */
  async #batch(process: Process<ClientApi>, group: number): Promise<void> {
    const [prng, options] = [this.#batchPrng, this.#fleet.nextPriority()];
    const cancellation = new AbortController();
    const timer = process.clock.setTimer(prng.exponential(300), () => cancellation.abort());
    const call = (): Promise<void> =>
      prng.chance(0.3)
        ? this.read(process, group)
        : this.append(
            process,
            group,
            prng.chance(0.2) ? { ...options, signal: cancellation.signal } : options,
          );
    await Promise.allSettled(Array.from({ length: prng.between(2, 8) }, call));
    timer.cancel();
    this.#fleet.world.counters.add('batches');
  }

  append(process: Process<ClientApi>, group: number, options?: QueryOptions): Promise<void> {
    const key = this.keyOf(group);
    return this.#record(
      'append',
      process,
      [group],
      async (pending) => {
        pending.steps.push(['append', key, pending.id]);
        try {
          await process.api.query(appendSql(key, pending.id), {
            ...(options ?? this.#fleet.nextPriority()),
            group,
          });
        } catch (error) {
          if (ClusterError.is(error) && error.retry === 'safe') this.history.end(pending, 'fail');
          throw error;
        }
      },
      options?.signal,
    );
  }

  read(process: Process<ClientApi>, group: number): Promise<void> {
    const [key, expected] = [this.keyOf(group), this.acknowledgedIn(group)];
    return this.#record('read', process, [group], async ({ id, steps }) => {
      const list = await readList(process.api, group, key);
      if (this.keyOf(group) !== key) return;
      steps.push(['read', key, list]);
      const wrong =
        expected.find((one) => !list.includes(one)) ?? list.find((one, at) => list.indexOf(one) !== at);
      if (wrong !== undefined)
        this.#fleet.world.fail(
          invariants.appliedOnce,
          `${id} reads group ${group}, and ${wrong} is lost or doubled in [${list.join()}]`,
        );
    });
  }

  /** One of the calls whose result the history does not check. */
  #staleRead(process: Process<ClientApi>, group: number): Promise<void> {
    const [{ api }, sql, stale] = [
      process,
      readSql(this.keyOf(group)),
      { ...this.#fleet.nextPriority(), group, consistency: 'stale' } as const,
    ];
    const calls: (() => Promise<unknown>)[] = [
      () => api.query(sql, stale),
      () => api.query(sql, { group, consistency: 'read-your-writes' }),
      async () => {
        // oxlint-disable-next-line typescript/no-meaningless-void-operator -- the rows are only consumed
        for await (const row of api.rows(sql, { group })) void row;
      },
    ];
    if (process instanceof NodeProcess)
      calls.push(
        () => process.api.read(sql, stale),
        () => process.api.barrier({ group }).then(() => process.api.read(sql, stale)),
      );
    return this.#record('staleRead', process, [group], async () => {
      await pick(this.#prng, calls)();
    });
  }

  /** Holds the write lock, as an interactive SQL transaction does. */
  #lockedAppend(process: NodeProcess, group: number): Promise<void> {
    const [key, options] = [this.keyOf(group), { participant: shardName(group) }];
    return this.#record('lockedAppend', process, [group], (pending) =>
      this.#transact(process.api, pending, async (transaction) => {
        await transaction.query('BEGIN IMMEDIATE', options);
        await process.sleep(this.#prng.between(500, 1500));
        pending.steps.push(['append', key, pending.id]);
        await transaction.query(appendSql(key, pending.id), options);
      }),
    );
  }

  /** Reads one shard, and appends to all of them, by two-phase commit. */
  transfer(process: NodeProcess, groups: readonly number[]): Promise<void> {
    const keys = groups.map((group) => [group, this.keyOf(group)] as const).toSorted(([a], [b]) => a - b);
    return this.#record('transfer', process, groups, (pending) =>
      this.#transact(process.api, pending, async (transaction) => {
        for (const [group, key] of keys) {
          const [options, element] = [{ participant: shardName(group) }, `${pending.id}/${group}`];
          if (group === groups[0]) {
            const { rows } = await transaction.query(readSql(key), options);
            if (this.keyOf(group) === key)
              pending.steps.push(['read', key, rows.map(([one]) => String(one))]);
          }
          pending.steps.push(['append', key, element]);
          await transaction.query(appendSql(key, element), options);
        }
      }),
    );
  }

  /** Unlike `transactions.run()`, it never retries, and so hides no failure. */
  async #transact(
    manager: Manager,
    pending: Pending,
    work: (transaction: Awaited<ReturnType<Manager['transactions']['begin']>>) => Promise<void>,
  ): Promise<void> {
    pending.isTwoPhase = true;
    const transaction = await manager.transactions.begin();
    try {
      await work(transaction);
    } catch (error) {
      this.history.end(pending, 'fail');
      await transaction.abort();
      throw error;
    }
    await transaction.commit().catch((error: unknown) => {
      if (codeOf(error) === 'MANAGER_TRANSACTION_REFUSED') this.history.end(pending, 'fail');
      throw error;
    });
  }

  async check(invariant: string = invariants.serializable): Promise<void> {
    const anomaly = this.history.anomaly();
    if (anomaly !== null) await this.#fleet.fail(invariant, anomaly);
  }

  async #record(
    kind: Kind,
    caller: Caller,
    groups: readonly number[],
    work: (pending: Pending) => Promise<void>,
    signal?: AbortSignal,
  ): Promise<void> {
    if (!groups.every((group) => this.#keys.has(group))) return;
    const keys = groups.map((group) => this.keyOf(group));
    const pending = this.history.begin(`${caller.name}.${++this.#operations}`);
    const { world } = this.#fleet;
    const beganMs = world.nowMs;
    const write = { groups, endedMs: Infinity };
    if (kind !== 'read' && kind !== 'staleRead') this.#writes.push(write);
    const what = `  ${pending.id} (${kind} in ${groups.join()}, from ${(beganMs / 1000).toFixed(3)})`;
    try {
      await work(pending);
    } catch (error) {
      this.#fleet.note(`${what} fails: ${errorText(error).slice(0, 300)}`);
      const isConflict =
        kind === 'transfer' &&
        codeOf(error) === 'MANAGER_TRANSACTION_REFUSED' &&
        this.#writes.some(
          (other) =>
            other !== write && other.endedMs >= beganMs && other.groups.some((one) => groups.includes(one)),
        );
      // Only a placed shard forwards `read()` and `barrier()`. Otherwise they need a local replica.
      const lacksReplica =
        kind === 'staleRead' &&
        codeOf(error) === 'MANAGER_NOT_VOTER' &&
        groups.some((group) => !this.#fleet.observer.votersOf(group).includes(caller.name));
      const isUnplaced =
        this.#fleet.replicas === 'all' && (lacksReplica || unplacedCodes.has(String(codeOf(error))));
      const isExcused = caller.isStopping || isConflict || isUnplaced || signal?.aborted === true;
      if (this.#fleet.wasCalmSince(beganMs) && !isExcused)
        world.fail(invariants.callsSucceed, `${what.trim()}: ${errorText(error)}`);
      throw error;
    } finally {
      write.endedMs = world.nowMs;
    }
    if (groups.some((group, at) => this.keyOf(group) !== keys[at])) return;
    this.#fleet.note(`${what} succeeds`);
    this.history.end(pending, 'ok');
    world.counters.add(kind);
    for (const step of pending.steps)
      if (step[0] === 'append') this.#acknowledged.get(step[1])?.push(step[2]);
  }
}

/** Something that the operator does, or that happens to the cluster. */
export type Action = (fleet: Fleet, workload: Workload) => Promise<void>;
