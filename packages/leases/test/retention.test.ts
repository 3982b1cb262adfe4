import { ManualClock } from '@cluster/sim/testing';
import { describe, expect, it, onTestFinished } from 'vitest';
import { StandaloneLeases } from '../src/standalone.ts';
import type { Commit, ControlStore } from '../src/store/control-store.ts';
import { nodeLeaseRecord } from '../src/store/keys.ts';
import { MemoryStore } from '../src/store/memory-store.ts';
import { TestCluster } from './cluster.ts';

const keysIn = ({ records }: MemoryStore, prefix: string): string[] =>
  records.read([prefix]).entries.map(({ key }) => key);

function standalone() {
  const [clock, store] = [new ManualClock(), new MemoryStore()];
  const open = (nodeId: string, change?: (real: ControlStore) => Partial<ControlStore>): StandaloneLeases => {
    const real = store.controlStore();
    const controlStore = { ...real, ...change?.(real) };
    const leases = new StandaloneLeases({ nodeId, clock, wallClock: clock, controlStore });
    onTestFinished(() => leases.stop());
    return leases;
  };
  const revisionsIn = async (durationMs: number): Promise<number> => {
    const before = store.records.revision;
    await clock.advance(durationMs);
    return store.records.revision - before;
  };
  /** Each process takes a lock of its own, and crashes. */
  const crashMany = async (count: number): Promise<void> => {
    for (let at = 0; at < count; at++) {
      const leases = open(`pod-${at}`);
      await Promise.all([leases.acquire(`lock-${at}`), clock.advance(100)]);
      leases.stop();
    }
    await clock.advance(7000);
  };
  return { clock, store, open, revisionsIn, crashMany };
}

describe('the keys of once()', () => {
  const claimMany = (leases: Pick<StandaloneLeases, 'once'>, prefix: string, count: number) =>
    Promise.all(
      Array.from({ length: count }, (_, at) =>
        leases.once('job', prefix + at, () => 1, { rememberMs: 10_000 }),
      ),
    );

  it('are removed within two minutes however many there are, after one read', async () => {
    const { clock, store, open } = standalone();
    let reads = 0;
    const leases = open('web', (real) => ({
      read: (spans, done) => ((reads += Number(spans[0] === 'once/')), real.read(spans, done)),
    }));
    for (const round of ['a', 'b', 'c']) {
      await claimMany(leases, round, 6500);
      await clock.advance(60_000);
    }
    await clock.advance(60_000);
    expect([keysIn(store, 'once/'), reads]).toEqual([[], 1]);
  });

  it('are removed by the leader of the control store when their caller is gone', async () => {
    const cluster = new TestCluster();
    onTestFinished(() => cluster.kill('a'));
    cluster.add('a');
    await Promise.all([claimMany(cluster.add('b').leases, '', 3), cluster.clock.advance(1000)]);
    cluster.kill('b');
    expect(keysIn(cluster.store, 'once/')).toHaveLength(3);
    await cluster.clock.advance(125_000);
    expect(keysIn(cluster.store, 'once/')).toEqual([]);
  });

  it('are removed when the first read misses a key, and shows another that is gone', async () => {
    const { clock, store, open } = standalone();
    const leases = open('web', (real) => ({
      read: (spans, done) =>
        real.read(spans, (outcome) => clock.setTimer(spans[0] === 'once/' ? 5000 : 0, () => done(outcome))),
    }));
    await leases.once('job', 'gone', () => 1, { rememberMs: 61_000 });
    await clock.advance(62_000);
    store.controlStore().commit({ if: [], put: [], remove: ['once/job/gone.'] }, () => undefined);
    await claimMany(leases, 'new', 1);
    expect(keysIn(store, 'once/')).toHaveLength(1);
    await clock.advance(120_000);
    expect(keysIn(store, 'once/')).toEqual([]);
  });
});

describe('ended node leases', () => {
  it('are removed by the lease controller, except for the last 100', async () => {
    const cluster = new TestCluster();
    onTestFinished(() => cluster.kill('a'));
    cluster.add('a').lease.need({});
    for (let at = 0; at < 130; at++) {
      const { lease } = cluster.add(`pod-${at}`);
      lease.need({});
      await cluster.clock.advance(20);
      lease.end(1000, () => undefined);
      await cluster.clock.advance(20);
      cluster.kill(`pod-${at}`);
    }
    const kept = Array.from({ length: 100 }, (_, at) => `life/pod-${30 + at}`);
    expect(keysIn(cluster.store, 'life/')).toEqual(['life/a', ...kept].sort());
  });

  it('are removed by standalone processes, with their claims', async () => {
    const { store, open, crashMany } = standalone();
    const held = await open('stays').acquire('kept');
    await crashMany(130);
    expect(keysIn(store, 'life/').length).toBeLessThanOrEqual(110);
    expect(keysIn(store, 'lease/')).toEqual([expect.stringMatching(/^lease\/kept\//)]);
    expect(held.isHeld()).toBe(true);
  });

  it('do not come back by a delayed duplicate of their first write', async () => {
    const { store, open, crashMany } = standalone();
    const sent: Commit[] = [];
    await open('stays').acquire('kept');
    const first = open('first', (real) => ({
      commit: (commit, done) => (sent.push(commit), real.commit(commit, done)),
    }));
    await first.acquire('report');
    first.stop();
    await crashMany(130);
    const key = nodeLeaseRecord.key('first');
    expect([sent[0]?.put[0]?.key, store.records.get(key)]).toEqual([key, undefined]);
    store.controlStore().commit(sent[0] as Commit, () => undefined);
    expect(store.records.get(key)).toBeUndefined();
  });
});

describe('a standalone process', () => {
  it('renews its lease each second while it holds a lock, and every other second while it waits', async () => {
    const { clock, open, revisionsIn } = standalone();
    await open('one').acquire('report');
    expect(await revisionsIn(100_000)).toBe(100);
    open('two')
      .acquire('report')
      .catch(() => undefined);
    await clock.advance(2000);
    expect(await revisionsIn(100_000)).toBe(150);
  });

  it('stops writing after a minute without a lock, and acquires the next one immediately', async () => {
    const { clock, store, open, revisionsIn } = standalone();
    const leases = open('one');
    const first = await leases.acquire('report');
    await first.release();
    await clock.advance(62_000);
    expect([await revisionsIn(600_000), keysIn(store, 'failover/')]).toEqual([0, []]);
    const next = await leases.acquire('report');
    await clock.advance(120_000);
    expect([next.isHeld(), next.fencingToken > first.fencingToken]).toEqual([true, true]);
  });

  it('acquires a lock that it requests while it ends its idle lease', async () => {
    const { clock, open } = standalone();
    const requests: Promise<{ isHeld(): boolean }>[] = [];
    const leases: StandaloneLeases = open('one', (real) => ({
      commit: (commit, done) => {
        if (commit.put[0]?.value.includes('"ended":true') === true) requests.push(leases.acquire('report'));
        clock.setTimer(10, () => real.commit(commit, done));
      },
    }));
    await Promise.all([leases.acquire('report').then((lease) => lease.release()), clock.advance(70_000)]);
    expect((await Promise.all(requests)).map((lease) => lease.isHeld())).toEqual([true]);
  });
});
