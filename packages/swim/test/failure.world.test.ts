/** A member that stops by itself notifies its owner. */
import { type ClusterError, Tracer } from '@cluster/core';
import { expect, it } from 'vitest';
import { Pool } from './pool.ts';

it('a member reports a lost name or a bug once', () => {
  const failures: string[] = [];
  let isBroken = false;
  const record = (): void => {
    if (isBroken) throw new Error('a bug');
  };
  const pool = new Pool(0, 1, {}, {}, (on) => ({
    onFailure: ({ code }: ClusterError) => void failures.push(`${on}: ${code}`),
    ...(on === 'a' ? { tracer: new Tracer({ sink: { record } }) } : {}),
  }));
  for (const name of ['a', 'b', 'c', 'd']) pool.spawn(name);
  pool.world.runFor(50);
  for (const name of ['b', 'c', 'd']) pool.join(name, 'a');
  pool.world.runFor(2000);
  pool.spawn('twin', { name: 'b' });
  pool.world.runFor(50);
  pool.join('twin', 'a');
  pool.world.runWhileNot(() => failures.length > 0, 20_000);
  expect(failures).toEqual(['twin: SWIM_NAME_LOST']);
  isBroken = true;
  pool.world.runFor(5000);
  expect(failures).toEqual(['twin: SWIM_NAME_LOST', 'a: SWIM_BUG']);
});
