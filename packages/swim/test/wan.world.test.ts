/** One pool over several datacenters. */
import { type SwimConfigInput } from '@cluster/swim';
import { encodeTags } from '@cluster/swim/internal';
import { expect, test } from 'vitest';
import { alive, CoreRig, dead, suspect } from './core-rig.ts';
import { Pool } from './pool.ts';

const without = { wanTimes: 1 };
const placeOf = (name: string): string => name.slice(0, -1);
const twoEach = ['east1', 'east2', 'west1', 'west2', 'north1', 'north2'];

/** The name of a member is its datacenter and a digit. `none` has no tag. */
function poolOf(names: readonly string[], seed: number, config: Partial<SwimConfigInput> = {}): Pool {
  const pool = new Pool(0, seed, {}, { trace: false });
  (pool.names as string[]).push(...names);
  for (const name of names) {
    const tags = placeOf(name) === 'none' ? {} : { dc: placeOf(name) };
    pool.spawn(name, { datacenterTag: 'dc', tags, ...config });
  }
  setRoundTrip(pool, 100);
  pool.world.runFor(8000);
  expect(pool.converged()).toBe(true);
  return pool;
}

function setRoundTrip({ world, names }: Pool, ms: number): void {
  for (const from of names)
    for (const to of names)
      if (placeOf(from) !== placeOf(to))
        world.setLink(from, to, { delayMinMs: ms / 2, delayMeanMs: ms / 2 + 1 });
}

function cutOff({ world, names }: Pool, place: string): void {
  for (const inside of names.filter((name) => placeOf(name) === place))
    for (const outside of names.filter((name) => placeOf(name) !== place)) {
      world.cut(inside, outside);
      world.cut(outside, inside);
    }
}

const count = ({ seen }: Pool, type: string): number => seen.filter((event) => event.type === type).length;

/** Time from a member's crash until these members declare it dead. */
function foundAfterMs(pool: Pool, name: string, by = pool.names): number {
  const { world } = pool;
  const fromMs = world.nowMs;
  world.crash(name);
  expect(world.runWhileNot(() => pool.agree(by, [name], 'Dead'), 60_000)).toBe(true);
  return world.nowMs - fromMs;
}

const meanOf = (measure: (seed: number) => number): number =>
  [1, 2, 3, 4, 5, 6].reduce((sum, seed) => sum + measure(seed), 0) / 6;

test('no member is suspected with a two-second round trip between datacenters', () => {
  const suspicions = (config: Partial<SwimConfigInput>): number => {
    const pool = poolOf(twoEach, 1, config);
    setRoundTrip(pool, 2000);
    pool.world.runFor(12_000);
    return count(pool, 'Suspect');
  };
  expect(suspicions({})).toBe(0);
  expect(suspicions(without)).toBeGreaterThan(0);
});

test.each([2, 3])(
  'with %i members in a datacenter, all detect a failure there as fast as with a single timing profile',
  (size) => {
    const names = ['east', 'west'].flatMap((place) => Array.from({ length: size }, (_, i) => `${place}${i}`));
    const foundMs = (config: Partial<SwimConfigInput>): number =>
      meanOf((seed) => foundAfterMs(poolOf(names, seed, config), 'east1'));
    expect(foundMs({})).toBeLessThan(1.1 * foundMs(without));
  },
);

test('a partitioned datacenter is declared dead, and detects its local failures as fast as before', () => {
  const foundMs = meanOf((seed) => {
    const pool = poolOf(twoEach, seed);
    cutOff(pool, 'east');
    pool.world.runFor(7000);
    const ms = foundAfterMs(pool, 'east1', ['east2']);
    const isFound = (): boolean => pool.agree(twoEach.slice(2), ['east1', 'east2'], 'Dead');
    expect(pool.world.runWhileNot(isFound, 30_000)).toBe(true);
    return ms;
  });
  // Up to a period until the next probe, the probe, and the shortest suspicion.
  expect(foundMs).toBeLessThanOrEqual(3000);
});

test('when a partition heals, updates from the other side do not get a local member declared dead', () => {
  const deaths = meanOf((seed) => {
    const pool = poolOf(twoEach, seed);
    cutOff(pool, 'east');
    pool.world.runFor(8000 + 2000 * seed);
    for (const from of twoEach) for (const to of twoEach) pool.world.healLink(from, to);
    pool.world.runFor(15_000);
    const isEast = (name: string): boolean => placeOf(name) === 'east';
    return pool.seen.filter(({ type, on, member }) => type === 'Dead' && isEast(on) === isEast(member.name))
      .length;
  });
  expect(deaths).toBe(0);
});

test.each([
  ['before', ['east2', 'west1']],
  ['after', ['west1', 'east2']],
])('an accusation from a push/pull %s a remote one leaves a local member time to refute', (_, accusers) => {
  const rig = new CoreRig({ datacenterTag: 'dc' });
  const metaOf = (name: string): { meta: Uint8Array } => ({ meta: encodeTags({ dc: placeOf(name) }) });
  rig.start();
  rig.input({ type: 'TAGS_SET', ...metaOf('east1') });
  rig.hear(...twoEach.slice(1).map((name) => alive(name, 1, metaOf(name))));
  // A push/pull accuses a member in its own name.
  rig.hear(...accusers.map((from) => suspect('east2', 1, from)));
  rig.hear(dead('east2', 1, 'west1'), dead('east2', 1, 'west2'));
  rig.run(2900);
  expect(rig.stateOf('east2')).toBe('suspect');
  rig.run(15_000);
  expect(rig.stateOf('east2')).toBe('dead');
});

test('the failure of a datacenter’s only member is detected remotely, and again after its return', () => {
  const pool = poolOf(['east1', 'east2', 'west1'], 1);
  expect(foundAfterMs(pool, 'west1')).toBeGreaterThan(6000);
  pool.world.runFor(10_000);
  pool.world.restart('west1');
  pool.world.runFor(8000);
  expect(pool.converged()).toBe(true);
  expect(foundAfterMs(pool, 'west1')).toBeLessThan(10_000);
});

test('a member without a datacenter is local to all', () => {
  expect(foundAfterMs(poolOf(['east1', 'west1', 'none1'], 1), 'none1')).toBeLessThan(3500);
});

test('neighbours without a link between them stay alive through another datacenter', () => {
  const pool = poolOf(twoEach, 1);
  pool.world.cut('east1', 'east2');
  pool.world.cut('east2', 'east1');
  pool.world.runFor(20_000);
  expect(count(pool, 'Suspect')).toBe(0);
});
