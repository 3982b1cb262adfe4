/** Members redial the seeds that they were given, in the simulator. */
import type { Address } from '@cluster/core';
import type { SwimConfigInput } from '@cluster/swim';
import { diskPeers } from '@cluster/swim/support';
import { describe, expect, it } from 'vitest';
import { Pool } from './pool.ts';

type Config = { -readonly [Key in keyof SwimConfigInput]?: SwimConfigInput[Key] };

interface Options {
  readonly size?: number;
  readonly hasDisk?: boolean;
  readonly members?: Config;
  /** Read again at each start. */
  readonly seed?: Config;
  /** Only the member with the greatest name is given the seed. */
  readonly isChain?: boolean;
}

/** A pool whose members have joined `seed`, which has no seeds of its own. */
function form({ size = 2, hasDisk = false, members = {}, seed = {}, isChain = false }: Options = {}) {
  const pool = new Pool(0, 21, {}, {}, (_name, { disk }) =>
    hasDisk ? { peers: diskPeers(disk, 'swim') } : { incarnations: undefined },
  );
  const { world } = pool;
  const others = Array.from({ length: size }, (_, i) => `m${99 - i}`);
  pool.spawn('seed', seed);
  for (const name of others) pool.spawn(name, members);
  world.runFor(200);
  for (const name of others) pool.join(name, isChain && name !== 'm99' ? 'm99' : 'seed');
  const isBackWithin = (ms: number): boolean =>
    world.runWhileNot(() => pool.converged(['seed', ...others.filter((name) => world.isUp(name))]), ms);
  expect(isBackWithin(40_000)).toBe(true);
  world.runFor(3000);
  const leave = (name = 'seed'): void => {
    pool.engine(name).leave(() => undefined);
    world.runFor(5000);
    expect(pool.engine(name).agentState).toBe('left');
  };
  const restart = (downMs = 1000): void => {
    world.crash('seed');
    world.runFor(downMs);
    world.restart('seed');
    world.runFor(100);
  };
  const expectApart = (): void => {
    world.runFor(40_000);
    expect(pool.engine('seed').members()).toHaveLength(1);
    expect(pool.engine('m99').counts.alive).toBe(size - 1);
  };
  return { pool, world, others, leave, restart, isBackWithin, expectApart };
}

describe('a restarted seed without seeds of its own', () => {
  it.each([
    ['a leave', 1000],
    ['a leave', 200_000],
    ['a crash', 10],
    ['a crash', 3000],
    ['a crash', 200_000],
  ])('is back within five seconds after %s and %i ms, each time', (how, downMs) => {
    const { leave, restart, isBackWithin } = form({ members: { reapAfterMs: 60_000 } });
    for (let round = 0; round < 2; round++) {
      if (how === 'a leave') leave();
      restart(downMs);
      expect(isBackWithin(4900)).toBe(true);
    }
  });

  it('is back within five seconds if only one of many members was given it', () => {
    const { leave, restart, isBackWithin } = form({ size: 16, isChain: true });
    leave();
    restart();
    expect(isBackWithin(4900)).toBe(true);
  });

  it('is dialed by another member when the dialer has left', () => {
    const { world, leave, restart, isBackWithin } = form({ size: 10 });
    leave();
    leave('m90');
    world.crash('m90');
    restart();
    expect(isBackWithin(2000)).toBe(true);
  });

  it('gets no earlier events, and its next crash is not taken for a leave', () => {
    const { pool, world, leave, restart } = form();
    pool.engine('m99').sendEvent('before', new Uint8Array(0));
    leave();
    restart();
    const heard: string[] = [];
    pool.engine('seed').onUserEvent(({ name }) => heard.push(name));
    world.runFor(70_000);
    pool.engine('m99').sendEvent('after', new Uint8Array(0));
    world.runFor(2000);
    expect(heard).toEqual(['after']);
    world.crash('seed');
    world.runFor(20_000);
    expect(pool.stateOf('m99', 'seed')).toBe('Dead');
  });

  it('is found at the new address of its host name', () => {
    let host = 'old';
    const pool: Pool = new Pool(0, 22, {}, {}, () => ({
      resolver: { resolve: (_name, done) => done({ ok: true, value: [pool.world.addressOf(host)] }) },
    }));
    pool.spawn('old', { name: 'seed' });
    pool.spawn('m1');
    pool.world.runFor(200);
    pool.engine('m1').join([{ host: 'seed.example', port: 7946 }], () => undefined);
    pool.world.runFor(2000);
    pool.engine('old').leave(() => undefined);
    pool.world.runFor(5000);
    expect(pool.stateOf('m1', 'seed')).toBe('Left');
    pool.spawn((host = 'new'), { name: 'seed' });
    expect(pool.world.runWhileNot(() => pool.stateOf('m1', 'seed') === 'Alive', 5000)).toBe(true);
  });

  it.each(['rejoinAfterLeave', 'join'])('returns after a stored leave if it has %s', (option) => {
    const seed: Config = {};
    const { pool, leave, restart, isBackWithin, expectApart } = form({ hasDisk: true, seed });
    leave();
    restart();
    expectApart();
    seed.rejoinAfterLeave = option === 'rejoinAfterLeave';
    restart();
    if (option === 'join') pool.join('seed', 'seed');
    expect(isBackWithin(4900)).toBe(true);
  });

  it('returns after forget() with `redial`', () => {
    const { pool, others, leave, restart, isBackWithin } = form();
    leave();
    for (const name of others) pool.engine(name).forget('seed', { redial: true });
    restart();
    expect(isBackWithin(4900)).toBe(true);
  });
});

describe('redialing', () => {
  it.each([2, 20])('sends at most about two datagrams per second in a pool of %i', (size) => {
    const seed: Config = {};
    const { pool, world, leave, restart } = form({ size, seed });
    leave();
    seed.name = 'other';
    restart();
    world.runFor(20_000);
    const received = pool.metrics.get('seed')?.value('messages_received');
    expect(received).toBeGreaterThanOrEqual(20);
    expect(received).toBeLessThan(55);
  });

  it('does not admit another name at the address', () => {
    const seed: Config = {};
    const { leave, restart, expectApart } = form({ seed });
    leave();
    seed.name = 'other';
    restart();
    expectApart();
  });

  it('does not admit a seed that has left and still runs', () => {
    const { pool, leave, isBackWithin } = form();
    leave();
    expect(isBackWithin(40_000)).toBe(false);
    expect(pool.stateOf('m99', 'seed')).toBe('Left');
  });

  it.each(['before', 'after'])('ends if the seed is forgotten %s its leave', (when) => {
    const { pool, others, leave, restart, expectApart } = form();
    if (when === 'after') leave();
    for (const name of others) pool.engine(name).forget('seed');
    if (when === 'before') leave();
    restart();
    expectApart();
  });

  it.each(['seed', 'members'])('is disabled by rejoinPeriodMs: 0 at the %s', (side) => {
    const { leave, restart, expectApart } = form({ [side]: { rejoinPeriodMs: 0 } });
    leave();
    restart();
    expectApart();
  });

  it('covers a seed that was down during the join, and no member that is not a seed', () => {
    const { pool, world, leave, restart } = form();
    const at = (name: string): Address => ({ host: world.addressOf(name), port: 7946 });
    leave();
    pool.spawn('late');
    world.runFor(200);
    pool.engine('late').join([at('seed'), at('m99')], () => undefined);
    for (const name of ['m98', 'm99']) leave(name);
    world.crash('m98');
    restart();
    world.restart('m98');
    world.runFor(5000);
    expect(['seed', 'm98'].map((name) => pool.stateOf('late', name))).toEqual(['Alive', 'Left']);
  });
});
