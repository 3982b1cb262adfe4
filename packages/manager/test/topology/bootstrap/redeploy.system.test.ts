// Redeploys of nodes without a data directory: whole nodes in virtual time.
import { describe, expect, it } from 'vitest';
import type { ManagerConfigInput } from '../../../src/generated/options.ts';
import { SimulatedCluster } from '../../simulated-cluster.ts';

const names = ['a', 'b', 'c'];
const alone: ManagerConfigInput = { voters: { expect: 3 }, bootstrap: 'alone' };

function inMemory(...all: readonly string[]): SimulatedCluster {
  const cluster = new SimulatedCluster(...all);
  cluster.hasDatabase = false;
  for (const name of all) cluster.inMemory.add(name);
  return cluster;
}

async function untilWhole(cluster: SimulatedCluster, all = names, withinMs = 40_000): Promise<void> {
  const isWhole = async (name: string): Promise<boolean> =>
    cluster.at(name).getAliveMembers().length === all.length &&
    cluster.at(name).survives().nodes >= 1 &&
    cluster.isReady(name);
  await cluster.until(
    'one cluster',
    async () => (await Promise.all(all.map(isWhole))).every(Boolean),
    withinMs,
  );
}

async function formed(config: ManagerConfigInput = alone, all = names): Promise<SimulatedCluster> {
  const cluster = inMemory(...all);
  await cluster.startAll(all, config);
  await untilWhole(cluster, all);
  return cluster;
}

async function restart(cluster: SimulatedCluster, ...victims: readonly string[]): Promise<void> {
  for (const name of victims) cluster.world.crash(name);
  for (const name of victims) await cluster.start(name);
}

const startedOver = ({ warnings }: SimulatedCluster): readonly string[] =>
  warnings.filter((line) => line.includes('starting over')).map((line) => line.charAt(0));

async function expectProtected(cluster: SimulatedCluster, survivor: string): Promise<void> {
  await cluster.world.pass(20_000);
  expect([startedOver(cluster), await cluster.isReady(survivor)]).toEqual([[], false]);
}

describe('an unused cluster whose majority restarts', () => {
  const forms: [string, ManagerConfigInput][] = [
    ['create(address)', alone],
    ['expect', { voters: { expect: 3 } }],
    ['a list of voters', { voters: names }],
  ];

  it.each(forms)('starts over with %s, whichever node survives', async (_, config) => {
    const cluster = await formed(config);
    for (const survives of ['leader', 'follower']) {
      const survivor = names.find((name) => cluster.at(name).leadership.isLeader === (survives === 'leader'));
      cluster.warnings.length = 0;
      await restart(cluster, ...names.filter((name) => name !== survivor));
      await cluster.world.pass(1000);
      await untilWhole(cluster);
      expect(startedOver(cluster)).toContain(survivor);
    }
    const lock = await cluster.world.settle(cluster.at('a').locks.acquire('job'));
    expect(await cluster.world.settle(cluster.at('b').locks.tryAcquire('job'))).toBeNull();
    expect(lock.isHeld()).toBe(true);
  });

  it('starts over with higher fencing tokens than those that only the restarted nodes have seen', async () => {
    const cluster = await formed();
    cluster.world.partition([['a'], ['b', 'c']]);
    const { fencingToken } = await cluster.world.settle(cluster.at('b').locks.acquire('job'));
    for (const name of ['b', 'c']) cluster.world.crash(name);
    cluster.world.heal();
    await restart(cluster, 'b', 'c');
    await cluster.until('a starts over', () => startedOver(cluster).includes('a'));
    await untilWhole(cluster);
    expect((await cluster.world.settle(cluster.at('a').locks.acquire('job'))).fencingToken).toBeGreaterThan(
      fencingToken,
    );
  });

  it('starts over with a database, whose node leases are no use', async () => {
    const cluster = inMemory(...names);
    cluster.hasDatabase = true;
    await cluster.startAll(names, alone);
    await untilWhole(cluster);
    await restart(cluster, 'b', 'c');
    await cluster.world.pass(1000);
    await untilWhole(cluster);
    expect([await cluster.query('a', 'SET key 1'), await cluster.query('c', 'GET key')]).toEqual(['ok', 1]);
  });

  it('starts over if it has grown from a single listed voter', async () => {
    const cluster = inMemory(...names);
    const join = cluster.seeds(...names);
    for (const name of names) await cluster.start(name, { join, voters: name === 'a' ? ['a'] : [] });
    await cluster.untilReady('a');
    for (const id of ['b', 'c']) await cluster.world.settle(cluster.at('a').addNode({ id }));
    await untilWhole(cluster);
    await restart(cluster, 'a', 'b');
    await cluster.until('a leads', () => cluster.at('a').leadership.isLeader);
    await cluster.untilReady(...names);
    expect(startedOver(cluster)).toContain('c');
  });

  it('waits for a member that does not respond', async () => {
    const all = [...names, 'd'];
    const cluster = await formed({ voters: { expect: 3 } }, all);
    const [survivor = '', ...victims] = cluster.voters('a').split(',');
    const spare = all.find((name) => name !== survivor && !victims.includes(name)) ?? '';
    cluster.world.pause(spare);
    await restart(cluster, ...victims);
    await expectProtected(cluster, survivor);
    cluster.world.resume(spare);
    await untilWhole(cluster, all);
  });

  it.each(['a', 'b'])('does not start over if %s has `bootstrap: "never"`', async (sealed) => {
    const cluster = await formed();
    await cluster.start(sealed, { ...alone, bootstrap: 'never', join: cluster.seeds(...names) });
    await cluster.world.pass(1000);
    await untilWhole(cluster);
    await restart(cluster, 'b', 'c');
    await expectProtected(cluster, 'a');
  });

  it('does not start over if the survivor has a data directory', async () => {
    const cluster = inMemory(...names);
    cluster.inMemory.delete('a');
    await cluster.startAll(names, alone);
    await untilWhole(cluster);
    await restart(cluster, 'b', 'c');
    await expectProtected(cluster, 'a');
  });
});

describe('a used cluster whose majority restarts', () => {
  it.each(['a write', 'a lock'])(
    'keeps its log after %s, and advises no data directory that does not exist',
    async (use) => {
      const cluster = await formed();
      const b = cluster.at('b');
      if (use === 'a write') await cluster.world.settle(b.propose(Uint8Array.of(1)));
      else await cluster.world.settle((await cluster.world.settle(b.locks.acquire('job'))).release());
      await cluster.world.pass(500);
      await restart(cluster, 'b', 'c');
      await expectProtected(cluster, 'a');
      expect((await cluster.failing('a'))['quorum']).toContain('stop all nodes and start them again');
      for (const name of names) {
        const advice = [...Object.values(await cluster.failing(name)), cluster.at(name).survives().advice];
        expect(advice.join()).not.toMatch(/data director|cluster recover/);
      }
      await restart(cluster, ...names);
      await untilWhole(cluster);
    },
  );

  it('keeps an acknowledged write that the survivor has received, but not applied', async () => {
    const cluster = await formed();
    const leader = names.find((name) => cluster.at(name).leadership.isLeader) ?? '';
    const [survivor = '', other = ''] = names.filter((name) => name !== leader);
    cluster.world.crash(other);
    cluster.setLinks(40);
    await cluster.world.settle(cluster.at(leader).propose(Uint8Array.of(1)));
    cluster.world.partition([[leader], [survivor, other]]);
    await cluster.world.pass(100);
    cluster.world.crash(leader);
    cluster.world.heal();
    const { appliedIndex, lastIndex } = cluster.at(survivor).leadership.status();
    expect(appliedIndex).toBeLessThan(lastIndex);
    await restart(cluster, leader, other);
    await expectProtected(cluster, survivor);
  });
});

describe('a redeployed seed without seeds of its own', () => {
  async function joined(all = names, config = alone): Promise<SimulatedCluster> {
    const cluster = inMemory(...all);
    for (const name of all) await cluster.start(name, config);
    for (const name of all.slice(1)) await cluster.join(name, 'a');
    await untilWhole(cluster, all);
    return cluster;
  }
  const knowsOthers = (cluster: SimulatedCluster): boolean => cluster.at('a').getAliveMembers().length > 1;

  it.each(['alone', 'never'] as const)(
    'is back within five seconds with `bootstrap: "%s"`, and a lock stays held',
    async (bootstrap) => {
      const cluster = await joined();
      const lock = await cluster.world.settle(cluster.at('b').locks.acquire('job'));
      await cluster.leave('a');
      await cluster.world.pass(3000);
      await cluster.start('a', { ...alone, bootstrap });
      await cluster.until('a is back', () => knowsOthers(cluster), 5000);
      await untilWhole(cluster);
      expect([await cluster.world.settle(cluster.at('a').locks.tryAcquire('job')), lock.isHeld()]).toEqual([
        null,
        true,
      ]);
    },
  );

  it('grants no lock, runs no job and opens no session before the members have found it', async () => {
    const cluster = await joined();
    const { world } = cluster;
    const serve = (name: string): void =>
      cluster.at(name).sessions.serve(() => {
        let calls = 0;
        return { handle: () => Uint8Array.of(++calls) };
      });
    const call = (name: string) => cluster.at(name).sessions.call('cart', new Uint8Array(1));
    const runs: string[] = [];
    const once = (name: string) => cluster.at(name).locks.once('bill', 'may', () => runs.push(name));
    serve('b');
    await world.settle(Promise.all([cluster.at('b').locks.acquire('job'), once('b'), call('b')]));
    await cluster.leave('a');
    await world.pass(3000);
    world.partition([['a'], ['b', 'c']]);
    world.after(2500, () => world.heal());
    await cluster.start('a');
    serve('a');
    const [lock, , count] = await world.settle(
      Promise.all([cluster.at('a').locks.tryAcquire('job'), once('a'), call('a')]),
    );
    expect([lock, runs, count[0]]).toEqual([null, ['b'], 2]);
  });

  it('cannot tell that it is the first node, and grants its locks in order after five seconds', async () => {
    const cluster = inMemory('a');
    await cluster.start('a', alone);
    const { locks } = cluster.at('a');
    await expect(cluster.world.settle(locks.acquire('job', { timeoutMs: 0 }))).rejects.toThrow(
      'this node has just started alone',
    );
    const first = cluster.outcome(locks.acquire('job'));
    const second = locks.tryAcquire('job');
    expect(await first).toEqual({ code: 'ok', tookMs: expect.closeTo(5100, -3) });
    expect(await cluster.world.settle(second)).toBeNull();
  });

  it('raises the fencing tokens above those that it granted while it was alone', async () => {
    const cluster = await joined();
    const acquire = (name: string) => cluster.world.settle(cluster.at(name).locks.acquire('job'));
    await cluster.world.settle((await acquire('b')).release());
    await cluster.leave('a');
    await cluster.world.pass(3000);
    cluster.world.partition([['a'], ['b', 'c']]);
    await cluster.start('a');
    const { fencingToken } = await acquire('a');
    cluster.world.heal();
    await untilWhole(cluster);
    expect((await acquire('b')).fencingToken).toBeGreaterThan(fencingToken);
  });

  it('is back after a spare has replaced it', async () => {
    const all = [...names, 'd'];
    const cluster = await joined(all, { ...alone, voters: { expect: 3, replaceAfterMs: 2000 } });
    await cluster.leave('a');
    await cluster.until('d votes', () => cluster.voters('d') === 'b,c,d');
    await cluster.world.pass(3000);
    await cluster.start('a');
    await untilWhole(cluster, all, 5000);
    expect((await cluster.at('a').healthCheck()).checks.map(({ detail }) => detail)).toContain(
      'gateway to b, c, d',
    );
  });

  it.each(['before', 'after'])('stays out if it was removed %s it stopped', async (when) => {
    const cluster = await joined([...names, 'd']);
    if (when === 'after') await cluster.leave('a');
    await cluster.world.settle(cluster.at('b').removeNode('a'));
    if (when === 'before') await cluster.leave('a');
    await cluster.start('a');
    await cluster.world.pass(15_000);
    expect(knowsOthers(cluster)).toBe(false);
  });
});
