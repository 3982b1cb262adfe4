// Whole nodes in virtual time: four nodes and one shard with three replicas, so that one node has to forward its calls.
import { unpackPlain } from '@cluster/core';
import type { TransactionEntry } from '@cluster/transactions';
import { lockOutcomeOf } from '@cluster/transactions/database';
import { beforeAll, describe, expect, it } from 'vitest';
import { codeOf } from '../../../src/base/errors.ts';
import { PlacedCluster } from '../../placed-cluster.ts';
import { StoredKvDatabase } from '../../stored-kv-database.ts';

/** As SQLite does, it reports what the write lock has done with each entry. */
class QueueingDatabase extends StoredKvDatabase {
  #outcomes: ReturnType<typeof lockOutcomeOf>[] = [];

  constructor(...args: ConstructorParameters<typeof StoredKvDatabase>) {
    super(...args);
    Object.assign(this.transactions, { lockOutcomes: () => this.#outcomes.splice(0) });
  }

  protected override applyCommand(command: string): Uint8Array {
    const entry = command.startsWith('{') ? unpackPlain(new TextEncoder().encode(command)) : null;
    const ofWrite = this.lockHolder === null ? 'write' : 'writeRefused';
    this.#outcomes.push(entry === null ? ofWrite : lockOutcomeOf(entry as TransactionEntry, this.lockHolder));
    return super.applyCommand(command);
  }
}

const names = ['n1', 'n2', 'n3', 'n4'];
const group = 3;
const to = { group, timeoutMs: 60_000 };
const cluster = new PlacedCluster({ count: 1, replicas: 3 });
const { world } = cluster;

const outcomeOf = (call: Promise<unknown>): Promise<unknown> => call.then(() => 'ok', codeOf);

async function roles(): Promise<Record<'leader' | 'follower' | 'other', string>> {
  const hosts = cluster.hostsOf(group);
  const leader = (await world.settle(cluster.at('n1').status())).shards?.[0]?.leaderId ?? '';
  return {
    leader,
    follower: hosts.find((id) => id !== leader) ?? '',
    other: names.find((id) => !hosts.includes(id)) ?? '',
  };
}

beforeAll(async () => {
  cluster.createOptions = (name) => ({
    database: new StoredKvDatabase(world.diskOf(name), 'main'),
    shards: { ...cluster.shards, open: ({ dir }) => new QueueingDatabase(world.diskOf(name), dir) },
  });
  await cluster.startAll(names, { voters: { expect: 3 }, trace: { steps: 0 } });
  await cluster.untilReady(...names);
  for (const name of names) await world.settle(cluster.at(name).query('SET a 0', to));
  await world.pass(2000);
}, 120_000);

describe('a linearizable read on a node without the shard', () => {
  it('waits for a quorum until its own timeout, however many reads there are', async () => {
    const { follower, leader, other } = await roles();
    const read = (timeoutMs: number): Promise<unknown> =>
      cluster.at(other).query('GET a', { group, timeoutMs, consistency: 'linearizable' });
    for (const name of [leader, follower]) world.pause(name);
    // More than the retry budget has.
    const patient = Array.from({ length: 150 }, () => outcomeOf(read(30_000)));
    const { code, tookMs } = await cluster.outcome(read(7000));
    expect([code, Math.round(tookMs / 500)]).toEqual(['MANAGER_QUERY_TIMEOUT', 14]);
    for (const name of [leader, follower]) world.resume(name);
    expect(new Set(await world.settle(Promise.all(patient)))).toEqual(new Set(['ok']));
    await cluster.untilReady(...names);
  });
});

describe('a move', () => {
  it('fails no call that waits for the write lock, and no stale read', async () => {
    const { follower, leader, other } = await roles();
    const [leaving, arriving] = [cluster.at(follower), cluster.at(other)];
    const clientId = await world.settle(leaving.openSession(to));
    const outcomes = new Set<unknown>();
    const busy = new AbortController();
    let [writes, sequence] = [0, 0];
    const repeat = async (pauseMs: number, name: string, call: () => Promise<unknown>): Promise<void> => {
      const calls: Promise<unknown>[] = [];
      for (; !busy.signal.aborted; await world.wait(pauseMs))
        calls.push(
          outcomeOf(call()).then((code) => code === 'ok' || outcomes.add(`${name}: ${String(code)}`)),
        );
      await Promise.all(calls);
    };
    // A commit would take the lock again, and so could refuse the write in a session, also without a move.
    const holdLock = async (): Promise<void> => {
      const one = await cluster.at(leader).transactions.begin({ shardKey: 'a' });
      await one.query('BEGIN IMMEDIATE');
      await world.wait(1500);
      await one.abort();
    };
    // The first transaction starts late. It would overlap the next one, which then takes the lock ahead of the write in a session.
    await world.settle(holdLock());
    world.setNetwork({ delayMinMs: 10, delayMeanMs: 12 });
    const load = Promise.all([
      repeat(1900, 'transaction', holdLock),
      repeat(40, 'write', () => (writes++, leaving.query('ADD a 1', to))),
      repeat(200, 'proposal', () => (writes++, leaving.propose(new TextEncoder().encode('ADD a 1'), to))),
      repeat(1900, 'write in a session', async () => {
        await world.wait(300);
        writes++;
        return leaving.query('ADD a 1', { ...to, session: { clientId, sequence: ++sequence } });
      }),
      ...[leaving, arriving].flatMap((node) => [
        repeat(20, 'read()', () => node.read('GET a', { ...to, consistency: 'stale' })),
        repeat(50, 'stale query', () => node.query('GET a', { ...to, consistency: 'stale' })),
      ]),
    ]);
    await world.pass(2000);
    void outcomeOf(cluster.at(leader).removeNode(follower, { timeoutMs: 60_000 }));
    await cluster.until('the replica is deleted', () => !cluster.hostsOf(group).includes(follower));
    busy.abort();
    await world.settle(load);
    expect([...outcomes]).toEqual([]);
    expect(cluster.warnings.filter((line) => line.includes('RAFT_STATE_MACHINE_FAILED'))).toEqual([]);
    expect(await cluster.queryShard(leader, group, 'GET a')).toBe(writes);
  }, 60_000);
});
