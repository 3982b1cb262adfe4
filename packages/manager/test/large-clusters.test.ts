/** A node's behaviour in a large cluster, where a small per-peer cost adds up. */
import { onAbort } from '@cluster/core/support';
import { failure, ManualClock, rejection, settle } from '@cluster/sim/testing';
import { describe, expect, it } from 'vitest';
import type { MessengerComponent } from '../src/network/messaging/ports.ts';
import { BurstLimiter } from '../src/base/burst-limiter.ts';
import { ConnectPacer } from '../src/operations/health/connect-pacer.ts';
import { Growth } from '../src/operations/health/growth.ts';
import { connectDelayMs, datagramsAmong, nodesToMeasure } from '../src/operations/health/measured-peers.ts';
import { surveyPace } from '../src/operations/health/survey-pace.ts';
import { join } from '../src/network/membership/join.ts';
import { MessageCodec } from '../src/network/messaging/codec.ts';
import { Dispatcher } from '../src/network/messaging/dispatcher.ts';
import { FakeMembership, FakeMessenger, member } from './fakes.ts';

const names = (count: number): string[] => Array.from({ length: count }, (_, i) => `n${100 + i}`);

describe('a node that joins a hundred others', () => {
  function joining(): {
    readonly clock: ManualClock;
    readonly membership: FakeMembership;
    readonly messenger: FakeMessenger;
    readonly pinged: string[];
    readonly joined: () => Promise<number>;
  } {
    const clock = new ManualClock();
    const [membership, messenger] = [new FakeMembership(), new FakeMessenger()];
    membership.known = [member('n1'), ...names(100).map((name) => member(name))];
    const pinged: string[] = [];
    const options = { clock, membership, messenger, seeds: ['seed:1'], timeoutMs: 10_000, retryMs: 200 };
    const replicas = ['n150', 'n151'];
    return {
      clock,
      membership,
      messenger,
      pinged,
      joined: () => join({ ...options, membership, replicas, signal: undefined }),
    };
  }

  it('asks only one replica whether it accepts this node', async () => {
    const { clock, messenger, pinged, joined } = joining();
    messenger.pingPlan = async (to) => pinged.push(to);
    const outcome = joined();
    await clock.advance(5000);
    expect([await outcome, pinged]).toEqual([1, ['n150']]);
  });

  it('asks a different replica than its neighbours do', async () => {
    const asked: string[] = [];
    for (const self of ['n110', 'n111', 'n112', 'n190', 'n191', 'n192']) {
      const { clock, membership, messenger, joined } = joining();
      membership.known = [
        member(self),
        ...names(100).flatMap((name) => (name === self ? [] : [member(name)])),
      ];
      messenger.pingPlan = async (to) => asked.push(to);
      const outcome = joined();
      await clock.advance(1000);
      await outcome;
    }
    expect(asked).toEqual(['n150', 'n151', 'n150', 'n150', 'n151', 'n150']);
  });

  it('also asks other nodes while one does not respond, at a decreasing rate', async () => {
    const { clock, messenger, pinged, joined } = joining();
    messenger.pingPlan = (to) => {
      pinged.push(to);
      return to === 'n102' ? Promise.resolve(1) : new Promise(() => undefined);
    };
    const outcome = joined();
    await clock.advance(1700);
    // The other replicas are likely to be as busy.
    expect(pinged).toEqual(['n150', 'n100', 'n101']);
    await clock.advance(100);
    expect([await outcome, pinged.length]).toEqual([1, 4]);
  });

  it('waits for each node as long as the seeds took', async () => {
    const { clock, membership, messenger, pinged, joined } = joining();
    membership.join = () => new Promise((resolve) => void clock.setTimer(3000, () => resolve(1)));
    messenger.pingPlan = (to) => {
      pinged.push(to);
      return to === 'n100' ? Promise.resolve(1) : new Promise(() => undefined);
    };
    const outcome = joined();
    await clock.advance(5900);
    expect(pinged).toEqual(['n150']);
    await clock.advance(200);
    expect([await outcome, pinged]).toEqual([1, ['n150', 'n100']]);
  });

  it('is a member as soon as any peer has connected to it, whichever node it waits for', async () => {
    const { clock, messenger, pinged, joined } = joining();
    messenger.pingPlan = (to) => {
      pinged.push(to);
      return new Promise(() => undefined);
    };
    const outcome = joined();
    await clock.advance(200);
    messenger.connected.add('n177');
    await clock.advance(100);
    expect([await outcome, pinged]).toEqual([1, ['n150']]);
  });

  it('reports why it is rejected when no node accepts it', async () => {
    const { clock, messenger, pinged, joined } = joining();
    messenger.pingPlan = (to) => {
      pinged.push(to);
      const refused = failure('TRANSPORT_CERTIFICATE_UNTRUSTED', 'safe', 'peer');
      return Promise.reject(to === 'n120' ? refused : failure('TRANSPORT_CONNECT_FAILED', 'safe'));
    };
    const outcome = rejection(joined());
    await clock.advance(1000);
    expect(await outcome).toMatchObject({ code: 'TRANSPORT_CERTIFICATE_UNTRUSTED' });
    expect(pinged).toHaveLength(100);
  });
});

describe('the paths that a node measures', () => {
  it('are all paths in a small cluster, and those to replicas in a large one', () => {
    expect(nodesToMeasure(names(12), ['n100']).size).toBe(12);
    expect(nodesToMeasure(names(13), ['n100', 'n105', 'gone'])).toEqual(new Set(['n100', 'n105']));
  });

  it('do not increase while the cluster grows, except to replicas in a small one', async () => {
    const settled = new Set(['n103', 'gone']);
    expect(nodesToMeasure(names(12), ['n100'], settled)).toEqual(new Set(['n100', 'n103']));
    expect(nodesToMeasure(names(13), ['n100', 'n103'], settled)).toEqual(new Set(['n103']));
    const clock = new ManualClock();
    let pauses = 0;
    const growth = new Growth(clock, () => pauses++);
    expect([growth.isUnderWay(1), growth.isUnderWay(2)]).toEqual([false, true]);
    await clock.advance(900);
    expect([growth.isUnderWay(3), growth.isUnderWay(2)]).toEqual([true, true]);
    await clock.advance(900);
    expect([growth.isUnderWay(2), pauses]).toEqual([true, 0]);
    await clock.advance(100);
    expect([growth.isUnderWay(1), pauses]).toEqual([false, 1]);
  });
});

it('the probes that a replica gets from a large cluster are no more than from a small one, down to two datagrams each', () => {
  const lossy = [3, 12, 13, 30, 100, 1000].map((nodes) => datagramsAmong(nodes, 60));
  expect(lossy).toEqual([60, 60, 27, 12, 3, 2]);
  expect([1, 2, 6].map((wanted) => datagramsAmong(100, wanted))).toEqual([1, 2, 2]);
});

describe('the nodes of a large cluster that has stopped growing', () => {
  it('connect to the replicas at staggered times, within ten seconds', async () => {
    const of = (count: number): number[] => names(count).map((name) => connectDelayMs(name, names(count)));
    expect([of(12).at(-1), of(13)[0], of(100)[1], of(100)[99]]).toEqual([0, 0, 30, 2970]);
    expect(Math.max(...of(800))).toBeLessThan(10_000);
    const clock = new ManualClock();
    let pauses = 0;
    const growth = new Growth(clock, () => pauses++);
    growth.isUnderWay(100, 2970);
    await clock.advance(3900);
    expect([growth.isUnderWay(100, 2970), pauses]).toEqual([true, 0]);
    await clock.advance(100);
    expect([growth.isUnderWay(100, 2970), pauses]).toEqual([false, 1]);
  });
});

it.each([
  ['a fast handshake', 30, 1000],
  ['a slow one', 150, 5000],
  ['one that never ends', Infinity, 10_000],
])('after %s, the next connection ahead of need waits in proportion', async (_what, tookMs, nextMs) => {
  const clock = new ManualClock();
  let turns = 0;
  const pacer = new ConnectPacer(clock, () => {
    turns++;
  });
  pacer.pause(
    new Promise((resolve) => tookMs < Infinity && clock.setTimer(tookMs, () => resolve(null))),
    100,
  );
  await clock.advance(nextMs - 1);
  expect([pacer.isPaused, turns]).toEqual([true, 0]);
  await clock.advance(1);
  expect([pacer.isPaused, turns]).toEqual([false, 1]);
});

describe('work that is triggered by every change', () => {
  const limited = (things: number) => {
    const clock = new ManualClock();
    const work = { done: 0 };
    const burst = new BurstLimiter(
      clock,
      () => work.done++,
      () => things,
    );
    const change = (times: number): void => {
      for (let i = 0; i < times; i++) if (burst.take()) work.done++;
    };
    return { clock, work, burst, change };
  };

  it('runs immediately for a few changes, and once for a burst', async () => {
    const { clock, work, burst, change } = limited(5);
    change(100);
    expect(work.done).toBe(8);
    await clock.advance(50);
    expect(work.done).toBe(9);
    // And so on, while changes keep arriving.
    change(100);
    expect(work.done).toBe(9);
    await clock.advance(50);
    expect(work.done).toBe(10);
    await clock.advance(500);
    expect(burst.take()).toBe(true);
    await clock.advance(500);
    expect(work.done).toBe(10);
    change(9);
    burst.stop();
    await clock.advance(500);
    expect(work.done).toBe(18);
  });

  it('runs less often the more it has to scan, but always within a second', async () => {
    const { clock, work, change } = limited(100);
    // A hundred nodes that join within six seconds.
    for (let i = 0; i < 100; i++) {
      change(1);
      await clock.advance(60);
    }
    expect(work.done).toBeLessThan(10);
    await clock.advance(1000);
    const { done } = work;
    change(3);
    expect(work.done).toBe(done + 1);
    await clock.advance(1000);
    expect(work.done).toBe(done + 2);
  });
});

describe('a broadcast', () => {
  function broadcasting(options = {}): {
    readonly clock: ManualClock;
    readonly messenger: FakeMessenger;
    readonly dispatcher: Dispatcher;
    readonly encoded: () => number;
  } {
    const clock = new ManualClock();
    const codec = new MessageCodec(options);
    let encoded = 0;
    const encode = codec.encode.bind(codec);
    codec.encode = (message) => {
      encoded++;
      return encode(message);
    };
    const dispatcher = new Dispatcher(codec, clock, () => undefined);
    const messenger = new FakeMessenger();
    dispatcher.bind(messenger);
    return { clock, messenger, dispatcher, encoded: () => encoded };
  }

  it('is encoded once, and a small one is sent to all nodes concurrently', async () => {
    const { messenger, dispatcher, encoded } = broadcasting();
    const bodies = new Set<Uint8Array>();
    messenger.requestPlan = async (_to, _typeId, bytes) => {
      bodies.add(bytes);
      return new Uint8Array(0);
    };
    const sent = dispatcher.broadcast(names(100), [], { kind: 'Custom', topic: 'x' }, {});
    expect((await sent).delivered).toHaveLength(100);
    expect([encoded(), bodies.size]).toEqual([1, 1]);
  });

  it('waits for nodes that are silent only because a hundred handshakes delay each other', async () => {
    const { clock, messenger, dispatcher } = broadcasting();
    const request: MessengerComponent['request'] = (_to, _typeId, _bytes, { signal }) =>
      new Promise((resolve, reject) => {
        clock.setTimer(5000, () => resolve(new Uint8Array(0)));
        onAbort(signal, () => reject(failure('TRANSPORT_ABORTED', 'unsafe')));
      });
    messenger.pingPlan = () => Promise.reject(failure('TRANSPORT_TIMEOUT', 'unsafe'));
    dispatcher.bind(Object.assign(messenger, { request, isConnected: () => false }));
    const sent = dispatcher.broadcast(names(100), [], { kind: 'Custom', topic: 'x' }, { timeoutMs: 30_000 });
    await clock.advance(5000);
    expect((await sent).delivered).toHaveLength(100);
  });

  it('of megabytes goes to a few nodes at a time, and an unresponsive node does not block it until the deadline', async () => {
    const { clock, messenger, dispatcher } = broadcasting();
    const [begun, times]: [string[], number[]] = [[], []];
    const request: MessengerComponent['request'] = (to, _typeId, _bytes, { timeoutMs }) => {
      begun.push(to);
      times.push(timeoutMs ?? 0);
      // Three of the first four hang.
      return begun.length < 4 ? new Promise(() => undefined) : Promise.resolve(new Uint8Array(0));
    };
    dispatcher.bind(Object.assign(messenger, { request }));
    const body = new Uint8Array(8_000_000);
    void dispatcher.broadcast(names(40), [], { kind: 'Custom', topic: 'x', body }, { timeoutMs: 10_000 });
    await clock.advance(0);
    expect(begun).toHaveLength(4);
    await clock.advance(500);
    // Each remaining batch needs its own event loop iteration.
    while (begun.length < 40) await settle();
    expect([times[0], times[39]]).toEqual([10_000, 9500]);
  });

  it('that is far too large is rejected before any of it is copied', async () => {
    const { dispatcher } = broadcasting({ bytesMax: 1000 });
    const read = { count: 0 };
    const body = new Proxy(new Uint8Array(1_000_000), {
      get: (bytes, key) => {
        if (typeof key === 'string' && /^\d+$/.test(key)) read.count++;
        const value: unknown = Reflect.get(bytes, key, bytes);
        return value;
      },
    });
    const sent = dispatcher.broadcast(names(3), [], { kind: 'Custom', topic: 'x', body }, {});
    expect(await rejection(sent)).toMatchObject({
      code: 'MANAGER_MESSAGE_INVALID',
      message: expect.stringContaining('limit of 1000 bytes'),
    });
    expect(read.count).toBe(0);
  });
});

it('a survey asks twelve nodes at a time, and unresponsive ones delay the next only briefly', async () => {
  const clock = new ManualClock();
  const pace = surveyPace(clock);
  const askedMs: number[] = [];
  // The first twelve never respond.
  const ask = (): Promise<void> =>
    new Promise((resolve) => {
      if (askedMs.push(clock.nowMs()) > 12) clock.setTimer(100, resolve);
    });
  for (let node = 0; node < 30; node++) void pace(ask);
  for (let step = 0; step < 10; step++) {
    await clock.advance(100);
    await settle();
  }
  const count = (atMs: number): number => askedMs.filter((one) => one === atMs).length;
  expect([count(0), count(500), count(600)]).toEqual([12, 12, 6]);
});
