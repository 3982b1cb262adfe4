// Sessions that emit events, and their listeners.
import type { OpenSession, SessionEvent } from '@cluster/sessions';
import { decode, encode } from '@cluster/sim/testing';
import { afterEach, beforeEach, describe, expect, test } from 'vitest';
import { controlTypeIds } from '../../../src/network/messaging/control-messages.ts';
import { ManagerCluster } from '../../manager-cluster.ts';

let cluster: ManagerCluster;

/** Emits each word of a request as an event, and responds with the number of the last event. */
const room: OpenSession = () => ({
  handle: (request, session) => {
    const numbers = decode(request)
      .split(' ')
      .map((word) => session.emit(encode(word)));
    if (decode(request).includes('fail')) throw new Error('as asked');
    return encode(String(numbers.at(-1)));
  },
});

const say = async (from: string, text: string): Promise<number> =>
  Number(decode((await cluster.ended(cluster.manager(from).sessions.call('room', encode(text)))).value));

/** Reads for ever. */
function hear(nodeId: string, after?: number): { readonly heard: SessionEvent[]; readonly stop: () => void } {
  const heard: SessionEvent[] = [];
  const stopping = new AbortController();
  const events = cluster.manager(nodeId).sessions.listen('room', { after, signal: stopping.signal });
  void (async () => {
    for await (const event of events) heard.push(event);
  })();
  return { heard, stop: () => stopping.abort() };
}
const texts = (events: readonly SessionEvent[]): readonly string[] =>
  events.map((event) => (event.type === 'Emitted' ? decode(event.body) : event.type));

beforeEach(async () => {
  cluster = new ManagerCluster();
  for (const id of ['a', 'b', 'c']) (await cluster.start(id)).sessions.serve(room);
  await cluster.start('outside');
  await cluster.clock.advance(3000);
});
afterEach(() => Promise.all([...cluster.nodes.values()].map(({ manager }) => manager.stop())));

describe('a listener', () => {
  test('receives each event once and in order, on any node, from now or from a sequence number', async () => {
    const early = hear('outside');
    await cluster.clock.advance(100);
    const first = await say('a', 'one');
    expect(await say('b', 'two three')).toBe(first + 2);
    const [late, rest] = [hear('b'), hear('c', first)];
    await expect(say('a', 'fail')).rejects.toMatchObject({ code: 'MANAGER_SESSION_FAILED' });
    await say('c', 'four');
    await cluster.clock.advance(100);
    expect(texts(early.heard)).toEqual(['one', 'two', 'three', 'four']);
    expect(texts(late.heard)).toEqual(['four']);
    expect(texts(rest.heard)).toEqual(['two', 'three', 'four']);
    expect(rest.heard.map((event) => event.number - first)).toEqual([1, 2, 3]);
  });

  test('continues when the session moves, and when its node dies', async () => {
    const { heard } = hear('outside', 0);
    const words: string[] = [];
    const { sessions } = cluster.manager('outside');
    const sayNext = async (): Promise<void> => {
      words.push(`w${words.length}`);
      await say('outside', words.at(-1) as string);
    };
    await sayNext();
    for (const to of ['a', 'b', 'c']) {
      await cluster.ended(sessions.migrate('room', to));
      await sayNext();
    }
    await cluster.crash('c');
    await sayNext();
    await sayNext();
    await cluster.clock.advance(1000);
    expect(texts(heard)).toEqual(words);
  });

  test('that is slow gets one Overflow and then the retained events, and delays no other caller', async () => {
    const events = cluster.manager('b').sessions.listen('room', { after: 0 });
    await say('a', 'first');
    expect((await cluster.ended(events.next())).value).toMatchObject({ value: { type: 'Emitted' } });
    for (let i = 0; i < 20; i++)
      await say('a', Array.from({ length: 10 }, (_, at) => `${i}.${at}`).join(' '));
    const heard: SessionEvent[] = [];
    while (texts(heard).at(-1) !== '19.9') {
      const { value } = await cluster.ended(events.next());
      heard.push(value.value as SessionEvent);
    }
    expect(texts(heard).filter((text) => text === 'Overflow')).toHaveLength(1);
    expect(heard).toHaveLength(1 + 128);
    expect(heard[0]?.number).toBe((heard[1]?.number ?? 0) - 1);
  });

  test('is notified of missed events when the session has restarted', async () => {
    const number = await say('a', 'old');
    await cluster.ended(cluster.manager('a').sessions.end('room'));
    await cluster.clock.advance(100_000);
    await say('a', 'new');
    const { heard } = hear('b', number);
    await cluster.clock.advance(100);
    expect(texts(heard)).toEqual(['Overflow', 'new']);
  });

  test('costs no messages of its own while it is idle, and receives an event immediately', async () => {
    const { sessions } = cluster.manager('outside');
    const heard: number[] = [];
    for (let i = 0; i < 2000; i++)
      void sessions
        .listen(`user-${i}`, { after: 0 })
        .next()
        .then(() => heard.push(i));
    await cluster.clock.advance(1000);
    cluster.sent.length = 0;
    await cluster.clock.advance(60_000);
    const types: readonly number[] = [controlTypeIds.sessionCall, controlTypeIds.sessionRequest];
    // One poll per owner every 20 s.
    expect(cluster.sent.filter(({ typeId }) => types.includes(typeId)).length).toBeLessThanOrEqual(9);
    await cluster.ended(sessions.call('user-1999', encode('hello')));
    await cluster.clock.advance(5);
    expect(heard).toEqual([1999]);
  });

  test('shares its request with others at the same position, and outlasts them', async () => {
    const [first, second] = [hear('outside', 0), hear('outside', 0)];
    await cluster.clock.advance(100);
    first.stop();
    await say('a', 'one');
    await cluster.clock.advance(100);
    expect([texts(first.heard), texts(second.heard)]).toEqual([[], ['one']]);
  });

  test('ends with its signal, and with its node', async () => {
    const { heard, stop } = hear('a');
    await cluster.clock.advance(100);
    stop();
    await say('b', 'unheard');
    await cluster.clock.advance(100);
    expect(heard).toEqual([]);
    const next = cluster.manager('outside').sessions.listen('room').next();
    await cluster.clock.advance(100);
    await cluster.crash('outside');
    expect(await next).toMatchObject({ done: true });
  });
});
