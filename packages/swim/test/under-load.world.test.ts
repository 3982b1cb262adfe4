/** The README's guarantees while every member floods the pool with user events and metadata. */
import { decode, encode } from '@cluster/sim/testing';
import { keyring } from '@cluster/swim/node';
import { diskKeys, diskPeers } from '@cluster/swim/support';
import { expect, it } from 'vitest';
import { Pool } from './pool.ts';

const [oldKey, newKey] = [1, 2].map((byte) => Buffer.alloc(32, byte)) as [Buffer, Buffer];
const gossipKeys = [oldKey.toString('base64')];

/** Five members. Each sends 25 events and one metadata update per second, which saturates gossip. */
function loadedPool(seed: number): { readonly pool: Pool; stopLoad(): number } {
  const pool = new Pool(5, seed, { gossipKeys }, {}, (_name, { disk }) => ({
    cipher: keyring(gossipKeys),
    keys: diskKeys(disk, 'swim'),
    peers: diskPeers(disk, 'swim'),
  }));
  pool.world.runWhileNot(() => pool.converged(), 30_000);
  pool.world.runFor(2000);
  let [round, isLoaded] = [0, true];
  const load = (): void => {
    if (!isLoaded) return;
    round++;
    for (const name of pool.names) {
      const engine = pool.engine(name);
      if (!pool.world.isUp(name) || engine.agentState === 'stopped') continue;
      for (let i = 0; i < 25; i++) engine.sendEvent('load', encode(`${name}/${round}/${i}`));
      engine.metadata?.set('round', encode(String(round)));
    }
    pool.world.after(1000, load);
  };
  load();
  return {
    pool,
    stopLoad() {
      isLoaded = false;
      return round;
    },
  };
}

const accused = (pool: Pool): ReadonlySet<string> =>
  new Set(
    pool.seen.filter(({ type }) => type === 'Suspect' || type === 'Dead').map(({ member }) => member.name),
  );

it('a crashed member is declared dead within 3 s of probeNext, and no other member is suspected', () => {
  const { pool } = loadedPool(1);
  pool.world.runFor(5000);
  pool.world.crash('n5');
  const survivors = pool.names.slice(0, 4);
  for (const name of survivors) pool.engine(name).probeNext('n5');
  expect(pool.world.runWhileNot(() => pool.agree(survivors, ['n5'], 'Dead'), 3000)).toBe(true);
  expect([...accused(pool)]).toEqual(['n5']);
});

it('metadata is monotonic and converges, even when its owner restarts', () => {
  const test = loadedPool(2);
  const { pool } = test;
  const rounds: number[] = [];
  pool.engine('n1').metadata?.onChange(({ member, value }) => {
    if (member === 'n5' && value !== undefined) rounds.push(Number(decode(value)));
  });
  pool.world.runFor(5000);
  pool.world.crash('n5');
  pool.world.restart('n5');
  pool.world.runFor(5000);
  const last = test.stopLoad();
  pool.world.runFor(10_000);
  expect(rounds).toEqual(rounds.toSorted((a, b) => a - b));
  expect(rounds.at(-1)).toBe(last);
});

it('a key rotation loses no event and causes no suspicion, and the new key survives a restart', () => {
  const test = loadedPool(3);
  const { pool } = test;
  const heard: string[] = [];
  pool.engine('n1').onUserEvent(({ payload }) => heard.push(decode(payload)));
  for (const [change, key] of [
    ['install', newKey],
    ['use', newKey],
    ['remove', oldKey],
  ] as const) {
    for (const name of pool.names) {
      pool.engine(name).keys.change(change, key, () => undefined);
      pool.world.runFor(400);
    }
  }
  const rounds = test.stopLoad();
  pool.world.runFor(45_000);
  const fromOthers = heard.filter((payload) => !payload.startsWith('n1/'));
  expect([fromOthers.length, new Set(fromOthers).size]).toEqual([4 * 25 * rounds, 4 * 25 * rounds]);
  expect([...accused(pool)]).toEqual([]);
  pool.world.crash('n5');
  pool.world.restart('n5');
  expect(pool.world.runWhileNot(() => pool.converged(), 10_000)).toBe(true);
  expect(pool.engine('n5').keys.list()).toEqual([newKey.toString('base64')]);
});
