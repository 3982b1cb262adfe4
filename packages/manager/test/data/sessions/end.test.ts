// Sessions that are ended explicitly.
import type { OpenSession } from '@cluster/sessions';
import { decode, encode } from '@cluster/sim/testing';
import { afterEach, beforeEach, describe, expect, test } from 'vitest';
import { ManagerCluster } from '../../manager-cluster.ts';

const nodes = ['a', 'b', 'c'];
const closed: string[] = [];
let cluster: ManagerCluster;

/** Counts its requests; `bye` ends it, and `fail` fails after it has asked to end. */
const open: OpenSession = (id, state) => {
  let count = state === null ? 0 : Number(decode(state));
  return {
    handle: (request, session) => {
      const text = decode(request);
      if (text !== 'add') session.end();
      if (text === 'fail') throw new Error('as asked');
      return encode(String(++count));
    },
    save: () => encode(String(count)),
    close: () => closed.push(id),
  };
};

const call = async (from: string, id: string, text = 'add'): Promise<string> =>
  decode((await cluster.ended(cluster.manager(from).sessions.call(id, encode(text)))).value);
const end = async (from: string, id: string): Promise<void> => {
  await cluster.ended(cluster.manager(from).sessions.end(id));
};

beforeEach(async () => {
  cluster = new ManagerCluster();
  closed.length = 0;
  for (const id of nodes) (await cluster.start(id, { sessions: { max: 3 } })).sessions.serve(open);
  await cluster.clock.advance(3000);
});
afterEach(() => Promise.all([...cluster.nodes.values()].map(({ manager }) => manager.stop())));

describe('a session ends', () => {
  test('when any node ends it, and the next call opens a new one', async () => {
    expect([await call('a', 's'), await call('b', 's')]).toEqual(['1', '2']);
    await end('c', 's');
    expect(closed).toEqual(['s']);
    const { sessions } = cluster.manager('a');
    expect((await cluster.ended(sessions.get('s'))).value).toBeNull();
    expect((await cluster.ended(sessions.list())).value).toEqual([]);
    expect(await call('b', 's')).toBe('1');
    await end('a', 'none');
  });

  test('when its handler ends it, unless that request fails', async () => {
    expect(await call('a', 's')).toBe('1');
    await expect(call('a', 's', 'fail')).rejects.toMatchObject({ code: 'MANAGER_SESSION_FAILED' });
    expect(await call('a', 's')).toBe('2');
    expect(await call('a', 's', 'bye')).toBe('3');
    expect(await call('a', 's')).toBe('1');
  });

  test('on the backup replica too, so its state does not come back when the owner dies', async () => {
    expect(await call('a', 's')).toBe('1');
    const { value } = await cluster.ended(cluster.manager('a').sessions.get('s'));
    const owner = value?.ownerId as string;
    const other = nodes.find((id) => id !== owner) as string;
    await end(other, 's');
    await cluster.crash(owner);
    expect(await call(other, 's')).toBe('1');
  });

  test('and makes room for others, now and after a minute', async () => {
    // Three nodes may have three sessions each.
    for (let i = 0; i < 40; i++) {
      expect(await call('a', `visitor-${i}`)).toBe('1');
      await end('a', `visitor-${i}`);
    }
    await cluster.clock.advance(100_000);
    for (let i = 0; i < 3; i++) expect(await call('a', `visitor-${i}`)).toBe('1');
    await expect(
      Promise.all(Array.from({ length: 9 }, (_, i) => call('b', `further-${i}`))),
    ).rejects.toMatchObject({ code: 'MANAGER_OVERLOADED' });
  });
});
