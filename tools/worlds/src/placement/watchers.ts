/**
 * Consumers of `watch()`, which store their cursor with their copy of a shard's table, and resume at one caller after another.
 *
 * The table only grows, by one row per transaction. So a copy is the table at its cursor if it has the rowids from 1 without a gap, all
 * consumers have the same rows at that cursor, and it ends equal to the table.
 */
import type { Prng } from '@cluster/core';
import type { WatchItem } from '@cluster/manager';
import { retainedMin, watchedTable } from '../cluster/list-history.ts';
import { pick } from '../cluster/mix.ts';
import type { Process } from '../cluster/process.ts';
import { errorText } from '../cluster/result.ts';
import { type ClientApi, codeOf } from '../cluster/workloads/operation.ts';
import type { Fleet } from './fleet.ts';
import { invariants } from './invariants.ts';
import { readList, type Workload } from './workload.ts';

const enabling = { tables: [watchedTable], historyBytes: 1024 };

interface Consumer {
  readonly name: string;
  readonly group: number;
  cursor: string | null;
  /** As `key element`, by rowid. */
  rows: string[];
  isSynced: boolean;
  /** What the last reset has discarded, until the new copy shows whether it had a cause. */
  discarded: readonly string[] | null;
  /** The only process that may change it. */
  session: object | null;
}

export class Watchers {
  readonly #fleet: Fleet;
  readonly #workload: Workload;
  readonly #prng: Prng;
  readonly #consumers: readonly Consumer[];
  readonly #rowsAt = new Map<string, string>();
  /** The groups whose history has begun a second time. */
  readonly #enabledAgain = new Set<number>();

  constructor(fleet: Fleet, workload: Workload) {
    this.#fleet = fleet;
    this.#workload = workload;
    this.#prng = fleet.world.prng.fork('watchers');
    // The first two share a shard, and sometimes a process.
    this.#consumers = [fleet.groups[0] as number, ...fleet.groups].map((group, at) => ({
      name: `watcher${at}`,
      group,
      cursor: null,
      rows: [],
      isSynced: false,
      discarded: null,
      session: null,
    }));
  }

  async start(): Promise<void> {
    for (const group of this.#fleet.groups)
      await this.#fleet.expect(invariants.serves, async () => {
        const caller = pick(this.#prng, this.#workload.callers);
        const result = await caller.call((api) => api.enableWatch({ group, ...enabling }));
        return result.ok ? null : `enableWatch in group ${group} at ${caller.name}: ${result.error}`;
      });
    for (const consumer of this.#consumers) void this.#run(consumer);
  }

  /** Once the writes have ended, every copy must become equal to its table. */
  async finish(): Promise<void> {
    const fleet = this.#fleet;
    for (const consumer of this.#consumers)
      await fleet.expect(invariants.watchFolds, async () => {
        const { group, name } = consumer;
        const keys = this.#workload.keysOf(group);
        const lists = await fleet
          .anyHost()
          .call((manager) => Promise.all(keys.map((key) => readList(manager, group, key))));
        if (!lists.ok) return lists.error;
        const table = keys
          .flatMap((key, at) => lists.value[at]?.map((element) => `${key} ${element}`))
          .join();
        const copy = keys.flatMap((key) => consumer.rows.filter((row) => row.startsWith(`${key} `))).join();
        return consumer.isSynced && copy === table
          ? null
          : `${name} has [${copy}] of group ${group}, not [${table}]`;
      });
  }

  async #run(consumer: Consumer): Promise<never> {
    const [{ world }, prng] = [this.#fleet, this.#prng];
    for (;;) {
      const process = prng.pick(this.#workload.callers);
      const session = (consumer.session = {});
      const stayMs = prng.between(500, 12_000);
      await (process?.call(() => this.#consume(consumer, session, process, stayMs), stayMs + 1000) ??
        world.wait(500));
      consumer.session = null;
      // The cursor of a consumer that is down for long expires.
      if (prng.chance(0.08)) await world.wait(prng.exponential(15_000));
      // So that a process which fails every call at once does not cause a storm.
      else if (prng.chance(0.2)) await world.wait(100);
    }
  }

  async #consume(
    consumer: Consumer,
    session: object,
    process: Process<ClientApi>,
    stayMs: number,
  ): Promise<void> {
    const [{ world }, prng, { group, name }] = [this.#fleet, this.#prng, consumer];
    const ended = new AbortController();
    const timer = process.clock.setTimer(stayMs, () => ended.abort());
    try {
      for await (const item of process.api.watch({
        group,
        from: consumer.cursor ?? 'snapshot',
        signal: ended.signal,
      })) {
        if (consumer.session !== session) return;
        this.#fold(consumer, item, process.name);
        // The next caller's replica may not have this item yet.
        if (prng.chance(0.3)) return;
        if (prng.chance(0.1)) await process.sleep(prng.exponential(800));
      }
    } catch (error) {
      if (codeOf(error) === 'MANAGER_WATCH_NOT_ENABLED' && this.#workload.mayHaveLost(group)) {
        this.#enabledAgain.add(group);
        await process.api.enableWatch({ group, ...enabling });
      } else if (!process.isStopping)
        world.fail(invariants.watchContinues, `${name} at ${process.name}: ${errorText(error)}`);
    } finally {
      timer.cancel();
    }
  }

  #fold(consumer: Consumer, { changes, cursor, synced }: WatchItem, at: string): void {
    const { world } = this.#fleet;
    const fail = (problem: string, invariant: string = invariants.watchFolds): void =>
      world.fail(invariant, `${consumer.name} of group ${consumer.group} at ${at} ${problem}`);
    if (changes.filter(({ op }) => op === 'insert').length > 1) fail('gets two transactions as one');
    for (const { after, before, key, op } of changes) {
      if (op === 'reset') {
        this.#fleet.note(`  ${consumer.name} gets a reset of group ${consumer.group} at ${at}`);
        if (consumer.cursor !== null) consumer.discarded ??= consumer.rows;
        consumer.rows = [];
      } else if (after === null || before !== null || key['rowid'] !== consumer.rows.length + 1)
        fail(`has ${consumer.rows.length} rows, and gets the ${op} of rowid ${String(key['rowid'])}`);
      else consumer.rows.push(`${String(after['key'])} ${String(after['element'])}`);
      world.counters.add(`watch.${op}`);
    }
    const { discarded, group, rows } = Object.assign(consumer, { cursor, isSynced: synced });
    const known = this.#rowsAt.getOrInsert(`${group} ${cursor}`, rows.join());
    if (known !== rows.join()) fail(`has [${rows.join()}] at a cursor that stood for [${known}]`);
    if (!synced || discarded === null) return;
    consumer.discarded = null;
    const isContinued = discarded.every((row, place) => rows[place] === row);
    const isLost = this.#enabledAgain.has(group) || (!isContinued && this.#workload.mayHaveLost(group));
    if (isLost) world.counters.add('watch.lost');
    else if (isContinued && rows.length - discarded.length >= retainedMin)
      world.counters.add('watch.expired');
    else fail(`was reset from [${discarded.join()}] to [${rows.join()}]`, invariants.resetsHaveCause);
  }
}
