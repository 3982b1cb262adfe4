import { Prng } from '@cluster/core';
import { describe, expect, it } from 'vitest';
import { gibi, host, hostsOf, Model } from './plan-model.ts';

const mebi = 2 ** 20;
const sum = (values: readonly number[]): number => values.reduce((a, b) => a + b, 0);
const skewOf = ({ usedBytes }: Model): number => (Math.max(...usedBytes) * usedBytes.length) / sum(usedBytes);
const seeds = Array.from({ length: 100 }, (_, at) => at + 1);

/** 32 shards on six hosts. Their sizes follow Zipf's law, and a host stores `meanBytes` on average. */
function zipf(seed: number, meanBytes = 55 * gibi): Model {
  const model = new Model(hostsOf('abcdef'), 0);
  Object.assign(model, { balanceBy: 'size', prng: Prng.fromSeed(seed) });
  // Every host gets 16 replicas.
  for (let group = 3; group < 35; group += 2) {
    const ids = model.prng.shuffle('abcdef'.split(''));
    model.voters.set(group, ids.slice(0, 3)).set(group + 1, ids.slice(3));
  }
  const groups = model.prng.shuffle([...model.voters.keys()]);
  const total = sum(groups.map((_, at) => 1 / (at + 1)));
  for (const [at, group] of groups.entries()) model.sizes.set(group, (2 * meanBytes) / total / (at + 1));
  return model;
}

/** Each shard is its hosts and its size in GiB. */
function placed(ids: string, ...shards: readonly (readonly [string, number])[]): Model {
  const model = new Model(hostsOf(ids), 0);
  model.balanceBy = 'size';
  for (const [at, [voters, size]] of shards.entries()) {
    model.voters.set(3 + at, voters.split(''));
    model.sizes.set(3 + at, size * gibi);
  }
  return model;
}

describe('in 100 Zipf layouts', () => {
  it('the fullest host has at most 1.10 times the mean, and a seventh host relieves it by a tenth', () => {
    const models = seeds.map((seed) => zipf(seed));
    expect(Math.max(...models.map(skewOf))).toBeGreaterThan(1.5);
    const skew = Math.max(...models.map((model) => skewOf(model.settle())));
    const ratios = models.map((model) => {
      const before = Math.max(...model.usedBytes);
      model.hosts.push(host('g'));
      return Math.max(...model.settle().usedBytes) / before;
    });
    expect(skew).toBeLessThanOrEqual(1.1);
    expect(ratios.toSorted((a, b) => a - b)[50]).toBeLessThanOrEqual(0.9);
  });

  it('at least 85% of the space is in use when the first disk fills', () => {
    const used = seeds.map((seed) => {
      const model = zipf(seed, 30 * gibi);
      for (const { id } of model.hosts) model.disks.set(id, 100 * gibi);
      while (Math.max(...model.usedBytes) < 100 * gibi) {
        model.settle();
        for (const [group, bytes] of model.sizes) model.sizes.set(group, 1.05 * bytes);
      }
      return 1 / skewOf(model);
    });
    expect(Math.min(...used)).toBeGreaterThanOrEqual(0.85);
  });

  it('sizes that vary by 5% cause at most three moves in 100 rounds', () => {
    const moves = seeds.map((seed) => {
      const model = zipf(seed).settle();
      const [sizes, before] = [[...model.sizes], model.done.length];
      for (let round = 0; round < 100; round++) {
        for (const [group, bytes] of sizes)
          model.sizes.set(group, bytes * (1 + model.prng.between(-50, 50) / 1000));
        model.settle();
      }
      return model.done.length - before;
    });
    expect(Math.max(...moves)).toBeLessThanOrEqual(3);
  });
});

describe('balancing by size', () => {
  it('moves small shards exactly as balancing by count does', () => {
    for (const seed of seeds.slice(0, 10)) {
      const [bySize, byCount] = (['size', 'count'] as const).map((balanceBy) => {
        const model = Object.assign(zipf(seed, 120 * mebi), { balanceBy });
        model.hosts.push(host('g', { capacity: 2 }), host('h', { rack: 'r' }));
        model.fail('a', 'failed');
        model.change('b', { mustLeave: true });
        return model.settle().done;
      });
      expect(bySize).toEqual(byCount);
    }
  });

  it('moves nothing by count, not even from a full host', () => {
    const model = Object.assign(zipf(1), { balanceBy: 'count' });
    model.change('a', { freeBytes: mebi });
    expect(model.begin()).toEqual([]);
  });

  it('stores bytes in proportion to the capacities', () => {
    const model = zipf(1);
    model.change('a', { capacity: 0.5 });
    model.change('b', { capacity: 1.5 });
    const shares = model.settle().usedBytes.map((bytes) => Math.round((2 * bytes) / (55 * gibi)) / 2);
    expect(shares).toEqual([0.5, 1.5, 1, 1, 1, 1]);
  });

  it('makes one move at a time, also after the planner has changed, but fills new hosts concurrently', () => {
    const model = zipf(1);
    expect([model.begin().length, model.begin().length]).toEqual([1, 1]);
    expect([...model.plan({ previous: null }).moves.values()]).toMatchObject([{ reason: 'finish' }]);
    model.settle().hosts.push(...hostsOf('gh'));
    expect(model.begin()).toHaveLength(4);
  });

  it('moves nothing to a host that has a shard of unknown size', () => {
    const model = placed(
      'abcd',
      ['abc', 9],
      ['abc', 9],
      ['abc', 9],
      ['bcd', 0.1],
      ['acd', 0.1],
      ['abd', 0.1],
      ['abd', 0.1],
    );
    expect([...model.plan().moves.values()]).toMatchObject([{ to: 'd' }]);
    model.unknown.add(6);
    expect(model.begin()).toEqual([]);
  });

  it('begins no move unless a voter has the space for the snapshot', () => {
    const model = placed('abcd', ['abc', 10], ['abc', 10]);
    for (const id of 'abc') model.disks.set(id, 25 * gibi);
    expect([model.begin(), model.problems]).toEqual([[], ['no voter has the disk space for a snapshot']]);
    model.disks.set('c', 31 * gibi);
    expect(model.begin()).toHaveLength(1);
  });

  it('moves no small shard while all its voters are down to the reserve of their Raft logs', () => {
    const model = placed('abcd', ['abc', 0.0001]);
    for (const id of 'abc') model.change(id, { freeBytes: 12 * mebi });
    expect(model.begin()).toEqual([]);
    model.change('c', { freeBytes: 20 * mebi });
    expect(model.begin()).toMatchObject([{ to: 'd', reason: 'balance' }]);
  });

  it.each(['repair', 'drain'])('prefers a host that keeps its headroom for a %s', (reason) => {
    const model = placed('abcdefg', ['abc', 1], ['dfg', 40], ['efg', 60]);
    model.disks.set('d', 46 * gibi);
    if (reason === 'repair') model.fail('a', 'failed');
    else model.change('a', { mustLeave: true });
    expect(model.begin()[0]).toMatchObject({ reason, to: 'e' });
  });

  it('relieves a host near the write reserve, even of small shards, and says why it cannot', () => {
    const model = placed('abcd', ['abc', 0.001], ['bcd', 0.001]);
    model.change('a', { freeBytes: 40 * mebi });
    model.change('d', { freeBytes: 60 * mebi });
    expect(model.problems).toEqual([
      'a is short of disk space, but d needs 67 MiB of free disk space, and has 60 MiB',
    ]);
    model.change('d', { freeBytes: gibi });
    expect(model.begin()).toMatchObject([{ from: 'a', to: 'd', reason: 'balance' }]);
  });
});

describe('what users of other databases have reported', () => {
  it('Elasticsearch 4790: the large shards leave the full host, and no small ones swap', () => {
    const small = Array.from({ length: 3 }, () => ['def', 0.01] as const);
    const model = placed('abcdef', ['abc', 30], ['abc', 30], ['abc', 30], ...small);
    model.disks.set('a', 95 * gibi);
    expect(model.settle().done[0]).toMatchObject({ from: 'a' });
    expect(model.done.filter(({ group }) => group > 5)).toEqual([]);
  });

  it('Citus 7035: empty shards do not all go to the host that has a little less data', () => {
    const empty = Array.from({ length: 100 }, () => ['abc', 0.0001] as const);
    const model = placed('abcdef', ['abc', 100], ['def', 99.9], ...empty).settle();
    expect(Math.max(...model.loads)).toBeLessThan(70);
  });

  it('Citus 4927: a large shard does not move for a small improvement', () => {
    expect(placed('abcd', ['abc', 3000], ['abc', 100], ['bcd', 0.01]).settle().done).toMatchObject([
      { group: 4 },
    ]);
  });

  it('Redpanda 5839: a full host gives away only what it must, and waits until that space is free', () => {
    const model = zipf(1).settle();
    const before = model.done.length;
    model.disks.set('a', 1.1 * (model.usedBytes[0] ?? 0));
    model.change('a', { isFreeingSpace: true });
    expect(model.problems).toEqual(['a is short of disk space, but the last move may yet free some']);
    model.change('a', { isFreeingSpace: false });
    expect(
      model
        .settle()
        .done.slice(before)
        .filter(({ from }) => from === 'a'),
    ).toHaveLength(1);
  });

  it('Redpanda 15270: a replica does not go back and forth between a full disk and the best spread', () => {
    const model = placed('abcde', ['abc', 10], ['abc', 10]);
    for (const id of 'ae') model.change(id, { rack: 'r' });
    model.disks.set('a', 21 * gibi);
    expect(model.settle().done.filter(({ from, to }) => from === 'a' || to === 'a')).toMatchObject([
      { from: 'a' },
    ]);
  });
});
