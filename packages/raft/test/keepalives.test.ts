import { ManualClock } from '@cluster/sim/testing';
import { expect, it } from 'vitest';
import { groupChannels, Keepalives, type RaftChannel } from '../src/index.ts';

/** The nodes `a` and `b`, with a link from the first to the second. */
function setUp() {
  const clock = new ManualClock();
  const link = {
    isUp: true,
    frames: [] as Uint8Array[],
    receive: (_from: string, _bytes: Uint8Array): void => undefined,
  };
  const wire: RaftChannel = {
    send: (_to, bytes) => {
      link.frames.push(bytes);
      if (link.isUp) link.receive('a', bytes);
    },
    onMessage: (receive) => void (link.receive = receive),
  };
  const [a, b] = [new Keepalives(wire, { clock }), new Keepalives(wire, { clock })];
  const silences: [string, number][] = [];
  const delivered: Uint8Array[] = [];
  const timings = { heartbeatMs: 50, electionTimeoutMinMs: 250 };
  const stop = a.add({ ...timings, onSilent: () => undefined });
  b.add({ ...timings, onSilent: (peer, silentMs) => void silences.push([peer, silentMs]) });
  b.channel.onMessage((_from, bytes) => void delivered.push(bytes));
  return { a, clock, delivered, link, silences, stop, wire };
}

it('sends one keepalive per heartbeat interval for all groups, until the promise ends', async () => {
  const { a, clock, delivered, link, silences } = setUp();
  for (let group = 0; group < 100; group++) a.promise('b', 800);
  await clock.advance(5000);
  expect([link.frames.length, delivered, silences]).toEqual([20, [], []]);
});

it('sends none while other frames flow', async () => {
  const { a, clock, delivered, link, silences } = setUp();
  a.promise('b', 800);
  for (let sent = 0; sent < 50; sent++) {
    await clock.advance(20);
    a.channel.send('b', new Uint8Array([1]));
  }
  expect([link.frames.length, delivered.length, silences]).toEqual([51, 50, []]);
});

it('reports a broken promise once, an election timeout after the last frame', async () => {
  const { a, clock, link, silences } = setUp();
  a.promise('b', 800);
  await clock.advance(310);
  link.isUp = false;
  await clock.advance(239);
  expect(silences).toEqual([]);
  await clock.advance(5000);
  expect(silences).toEqual([['a', 250]]);
});

it('sends nothing after its last user has stopped', async () => {
  const { a, clock, link, stop } = setUp();
  a.promise('b', 800);
  stop();
  a.promise('b', 2000);
  await clock.advance(5000);
  expect(link.frames).toHaveLength(1);
});

it('reaches no group on a node without keepalives', () => {
  const { a, clock, wire } = setUp();
  const seen: string[] = [];
  groupChannels(wire, { clock, onUnknown: () => void seen.push('unknown') })(0).onMessage(() =>
    seen.push('group'),
  );
  a.promise('b', 800);
  expect(seen).toEqual(['unknown']);
});
