import { ManualClock } from '@cluster/sim/testing';
import { expect, it, vi } from 'vitest';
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
  // The handshake is done: `a` has received a probe.
  a.channel.onMessage(() => undefined);
  link.isUp = false;
  link.receive('b', Uint8Array.of(0xc1));
  Object.assign(link, { isUp: true, frames: [] });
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

it('probes a peer once a second until it responds, and again after its connection broke', async () => {
  const clock = new ManualClock();
  const receivers = new Map<string, (from: string, bytes: Uint8Array) => void>();
  let lose = (_peer: string): void => undefined;
  let probes = 0;
  const start = (name: string): Keepalives => {
    const wire: RaftChannel = {
      send: (to, bytes) => {
        if (bytes.length === 1) probes++;
        receivers.get(to)?.(name, bytes);
      },
      onMessage: (receive) => void receivers.set(name, receive),
      onPeerLost: (lost) => void (lose = lost),
    };
    const keepalives = new Keepalives(wire, { clock });
    keepalives.channel.onMessage(() => undefined);
    return keepalives;
  };
  const a = start('a');
  a.channel.onPeerLost?.(() => undefined);
  const send = async (forMs: number): Promise<[number, boolean]> => {
    for (let left = forMs; left > 0; left -= 100) {
      a.channel.send('b', new Uint8Array(2));
      await clock.advance(100);
    }
    return [probes, a.isSupportedBy('b')];
  };
  // A node without shards has no users.
  expect(await send(1000)).toEqual([0, false]);
  a.add({ heartbeatMs: 50, electionTimeoutMinMs: 250, onSilent: () => undefined });
  expect(await send(3000)).toEqual([3, false]);
  const b = start('b');
  expect([await send(3000), b.isSupportedBy('a')]).toEqual([[4, true], true]);
  receivers.delete('b');
  lose('b');
  expect(await send(100)).toEqual([5, false]);
});

it('forgets the probes of departed peers, and probes one that returns', async () => {
  const { a, clock, link } = setUp();
  link.isUp = false;
  const isProbed = (peer: string): boolean => {
    link.frames = [];
    a.channel.send(peer, new Uint8Array(2));
    return link.frames.some(([mark]) => mark === 0xc1);
  };
  // The table is private, and an expired entry has no visible effect.
  const set = vi.spyOn(Map.prototype, 'set');
  isProbed('node-0');
  const table = set.mock.contexts[set.mock.calls.findIndex(([key]) => key === 'node-0')];
  set.mockRestore();
  for (let node = 1; node <= 20; node++) {
    await clock.advance(600);
    isProbed(`node-${node}`);
  }
  expect([...(table as Map<string, number>).keys()]).toEqual(['node-19', 'node-20']);
  expect(['node-0', 'node-19', 'node-0'].map(isProbed)).toEqual([true, false, false]);
});
