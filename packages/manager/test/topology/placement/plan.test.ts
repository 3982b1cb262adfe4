import { Prng } from '@cluster/core';
import { describe, expect, it } from 'vitest';
import type { Host } from '../../../src/topology/placement/planner/layout.ts';
import { crowding, firstTargets } from '../../../src/replication/targets/spread.ts';
import { gibi, host, hostsOf, Model } from './plan-model.ts';

function grown(added: readonly Host[], count = 24): Model {
  const model = new Model(hostsOf('abc'), count);
  model.hosts.push(...added);
  return model;
}

function expectConvergence(seed: number, hostCount: number, shardCount: number): void {
  const prng = Prng.fromSeed(seed);
  const [datacenters, racks, capacities] = [1 + prng.below(4), 1 + prng.below(4), 1 + prng.below(3)];
  const hosts = Array.from({ length: hostCount }, (_, at) =>
    host(`n${at}`, {
      datacenter: `d${prng.below(datacenters)}`,
      rack: `r${prng.below(racks)}`,
      capacity: 0.3 * (1 + prng.below(capacities)),
    }),
  );
  const model = new Model(
    hosts.slice(0, 5 + prng.below(hostCount - 4)),
    shardCount,
    prng.chance(0.3) ? 5 : 3,
  );
  Object.assign(model, { hosts, prng, losesTargets: true });
  model.begin();
  model.fail('n0', 'failed');
  model.change('n1', { mustLeave: true });
  const [failed, drained, ...loads] = model.settle().loads;
  expect([failed, drained, model.problems]).toEqual([0, 0, []]);
  const remaining = hosts.slice(2);
  const crowdingOf = (ids: readonly string[] = []): number =>
    crowding(hosts.filter(({ id }) => ids.includes(id)));
  const best = crowdingOf(firstTargets(remaining, [3], model.replicas).get(3));
  for (const voters of model.voters.values())
    expect([voters.length, crowdingOf(voters)]).toEqual([model.replicas, best]);
  // A host can take nothing from another whose shards it all stores, whatever its capacity.
  const canMove = (from: Host, to: Host): boolean =>
    [...model.voters.values()].some((voters) => voters.includes(from.id) && !voters.includes(to.id));
  const uneven = remaining.filter((a, i) =>
    remaining.some(
      (b, j) =>
        canMove(a, b) &&
        a.datacenter === b.datacenter &&
        a.rack === b.rack &&
        ((loads[i] ?? 0) - 0.51) / a.capacity > ((loads[j] ?? 0) + 0.51) / b.capacity,
    ),
  );
  expect(uneven).toEqual([]);
}

describe('the placement plan', () => {
  it('converges on the best spread, in proportion to the capacities', () => {
    for (let seed = 1; seed <= 60; seed++) expectConvergence(seed, 7 + (seed % 9), 1 + (seed % 31));
    expectConvergence(1, 63, 256);
  });

  it('converges in many large clusters', { tags: 'night' }, () => {
    for (let seed = 2; seed <= 20; seed++) expectConvergence(seed, 63, 256);
  });

  it('grows three hosts to six with the fewest moves, together or one by one', () => {
    const [together, oneByOne] = [grown(hostsOf('def')).settle(), grown([])];
    for (const one of hostsOf('def')) {
      oneByOne.hosts.push(one);
      oneByOne.settle();
    }
    for (const { loads } of [together, oneByOne]) expect(loads).toEqual([12, 12, 12, 12, 12, 12]);
    expect([together.done.length, oneByOne.done.length]).toEqual([36, 18 + 14 + 12]);
  });

  it('leaves the first targets alone', () => {
    expect(new Model([...hostsOf('abcde'), host('f', { capacity: 2 })], 32).begin()).toEqual([]);
  });

  it("drops surplus voters evenly after a change from 'all'", () => {
    const model = new Model(hostsOf('abcde'), 20);
    for (const group of model.voters.keys()) model.voters.set(group, 'abcde'.split(''));
    expect(model.settle().loads).toEqual([12, 12, 12, 12, 12]);
    expect(model.done.filter(({ to }) => to !== null)).toEqual([]);
  });

  it('regrows a shard with one voter, also during maintenance, and does not balance then', () => {
    const model = grown(hostsOf('d'));
    model.voters.set(3, ['a']);
    model.isInMaintenance = true;
    expect(model.settle().done.map(({ reason, voters }) => `${reason} ${voters.length}`)).toEqual([
      'repair 2',
      'repair 3',
    ]);
    expect(model.problems).toEqual(['a backup or a rolling restart is in progress']);
  });

  it('replaces two failed voters of five', () => {
    const model = new Model(hostsOf('abcdefg'), 1, 5);
    for (const id of 'ab') model.fail(id, 'failed');
    expect(model.settle().loads).toEqual([0, 0, 1, 1, 1, 1, 1]);
  });

  it('says why a repair waits', () => {
    const model = grown([]);
    model.fail('a', 'down');
    expect(model.problems).toEqual(['a does not respond, and shards.replaceAfterMs has not elapsed']);
    model.fail('a', 'failed');
    expect(model.problems).toEqual(['too few hosts for 3 replicas: start another node']);
    model.hosts.push(host('d', { freeBytes: gibi }));
    expect(model.problems).toEqual(['d needs 2112 MiB of free disk space, and has 1024 MiB']);
    model.fail('b', 'failed');
    expect(model.problems).toEqual(['the shard has no reachable leader']);
  });

  it('sends no further shard to a host whose move it is cancelling', () => {
    const model = grown(hostsOf('d'), 2);
    model.begin();
    model.faults.set('d', { severity: 'down', reason: 'd has stopped catching up' });
    expect(model.begin()).toMatchObject([{ reason: 'cancel', from: 'd', voters: ['a', 'b', 'c'] }]);
  });

  it('removes the voter that has gone down during a move, instead of the healthy one', () => {
    const model = grown(hostsOf('d'), 1);
    model.fail('b', 'down');
    const { moves } = model.plan({ voters: ['a', 'b', 'c', 'd'], target: ['b', 'c', 'd'] });
    expect(moves.get(3)?.voters).toEqual(['a', 'c', 'd']);
  });
});

describe('situations that other databases have reported', () => {
  it('TiKV PD: the emptiest host has no space, and the others are still balanced', () => {
    const model = grown([host('d', { freeBytes: gibi }), host('e')]).settle();
    expect(model.loads).toEqual([18, 18, 18, 0, 18]);
    expect(model.problems).toEqual(['d needs 2112 MiB of free disk space, and has 1024 MiB']);
  });

  it('CockroachDB: datacenters of different sizes cause no thrashing', () => {
    const model = grown([host('d', { datacenter: 'x' }), ...hostsOf('ef', { datacenter: 'y' })]).settle();
    expect(model.loads).toEqual([8, 8, 8, 24, 12, 12]);
    expect(model.done.length).toBeLessThan(60);
  });

  it('CockroachDB: filling a new host does not delay a drain', () => {
    const model = new Model(hostsOf('abcde'), 20);
    model.hosts.push(host('f'));
    model.change('a', { mustLeave: true });
    expect(
      new Set(
        model
          .settle()
          .done.slice(0, 10)
          .map(({ reason }) => reason),
      ),
    ).toEqual(new Set(['drain']));
    expect(model.loads).toEqual([0, 12, 12, 12, 12, 12]);
  });

  it('CockroachDB: a dead host is drained', () => {
    const model = new Model(hostsOf('abcd'), 8);
    model.fail('a', 'down');
    model.change('a', { mustLeave: true });
    expect(model.settle().loads).toEqual([0, 8, 8, 8]);
  });

  it('CockroachDB: repairs do not all queue for the one empty host', () => {
    const model = new Model(hostsOf('abcdefg'), 28);
    model.hosts.push(host('h'));
    model.fail('a', 'failed');
    expect(new Set(model.begin().map(({ to }) => to)).size).toBeGreaterThan(1);
  });

  it('Redpanda: a full disk in the only other rack causes no moves back and forth', () => {
    const model = grown([host('d', { rack: 'r', freeBytes: 0 })]);
    expect(model.begin()).toEqual([]);
    expect([...model.plan().waits.values()]).toMatchObject([{ reason: 'spread' }]);
  });

  it('Redpanda: one host that is down for maintenance does not stop the balancing of the others', () => {
    const model = new Model(hostsOf('abcdef'), 24);
    model.fail('a', 'down');
    model.hosts.push(host('g'));
    expect(model.settle().loads).toEqual([12, 12, 12, 9, 9, 9, 9]);
  });

  it('Elasticsearch: moves that have only just been planned count against the free space', () => {
    const model = grown([host('d', { freeBytes: 3 * gibi })]);
    expect([model.begin().length, model.begin().length]).toEqual([1, 1]);
  });
});
