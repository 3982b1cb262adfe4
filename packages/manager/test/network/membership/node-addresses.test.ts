import { encode, ManualClock, settle } from '@cluster/sim/testing';
import { describe, expect, it } from 'vitest';
import { MemberDirectory } from '../../../src/network/membership/directory.ts';
import {
  AddressAnnouncer,
  AddressFollower,
  decodeAddresses,
  encodeAddresses,
} from '../../../src/network/membership/node-addresses.ts';
import { member } from '../../fakes.ts';

const old = { host: '10.0.0.1', port: 1 };
const moved = { host: '10.0.0.9', port: 9 };

describe('a node', () => {
  it('pushes node addresses to connected clients, coalesces changes, and sends only what is new', async () => {
    const clock = new ManualClock();
    const nodes = new Map([['a', '10.0.0.1:1']]);
    const posted: [string, unknown][] = [];
    const post = (client: string, typeId: number, bytes: Uint8Array): void =>
      void posted.push([`${client} ${typeId}`, Object.fromEntries(decodeAddresses(bytes))]);
    const announcer = new AddressAnnouncer({ clock, addresses: () => nodes, post });
    announcer.membersChanged();
    expect(decodeAddresses(announcer.answer('client/app'))).toEqual(new Map([['a', old]]));
    await clock.advance(1000);
    expect(posted).toEqual([]);
    nodes.set('a', '10.0.0.9:9');
    for (let i = 0; i < 3; i++) announcer.membersChanged();
    await clock.advance(1000);
    expect(posted.splice(0)).toEqual([['client/app 38', { a: moved }]]);
    announcer.membersChanged();
    await clock.advance(1000);
    announcer.disconnected('client/app');
    nodes.delete('a');
    announcer.membersChanged();
    await clock.advance(1000);
    expect(posted).toEqual([]);
  });

  it('notifies a client of a reverted change if that client fetched the list in between', async () => {
    const clock = new ManualClock();
    const nodes = new Map([['a', '10.0.0.9:9']]);
    const told: string[] = [];
    const post = (client: string): void => void told.push(client);
    const announcer = new AddressAnnouncer({ clock, addresses: () => nodes, post });
    announcer.answer('client/early');
    nodes.set('a', '10.0.0.1:1');
    announcer.membersChanged();
    await clock.advance(1000);
    expect(told.splice(0)).toEqual(['client/early']);
    nodes.clear();
    announcer.membersChanged();
    announcer.answer('client/late');
    nodes.set('a', '10.0.0.1:1');
    announcer.membersChanged();
    await clock.advance(1000);
    expect(told).toContain('client/late');
  });

  it.each(['', '{', '{"nodes":[["a","nowhere"]]}', '{"nodes":[["a/b","h:1"]]}', '{"nodes":[["a","h:0"]]}'])(
    'rejects the list %j',
    (text) => expect(() => decodeAddresses(encode(text))).toThrow('invalid node address list'),
  );
});

describe('a client', () => {
  it('asks whichever node it reaches, and continues if that node does not support the request', async () => {
    const learned: unknown[] = [];
    const ask = async (nodeId: string): Promise<Uint8Array> => {
      if (nodeId === 'old') throw new Error('TRANSPORT_UNKNOWN_TYPE');
      return nodeId === 'odd' ? encode('odd') : encodeAddresses(new Map([['a', '10.0.0.9:9']]));
    };
    const follower = new AddressFollower({
      clock: new ManualClock(),
      ask,
      connect: async () => undefined,
      nodes: () => [],
      learn: (addresses) => learned.push(Object.fromEntries(addresses)),
    });
    for (const nodeId of ['old', 'odd', 'new']) follower.connected(nodeId);
    await settle();
    expect(learned).toEqual([{ a: moved }]);
  });

  it('keeps at least one connection, and retries with backoff while there is none', async () => {
    const clock = new ManualClock();
    const dialled: string[] = [];
    const follower = new AddressFollower({
      clock,
      ask: () => Promise.reject(new Error('none')),
      connect: async (nodeId) => {
        dialled.push(`${nodeId} ${clock.nowMs()}`);
        throw new Error('down');
      },
      nodes: () => ['a', 'b'],
      learn: () => undefined,
    });
    follower.connected('a');
    follower.connected('b');
    follower.disconnected('a');
    await clock.advance(10_000);
    expect(dialled).toEqual([]);
    follower.disconnected('b');
    await clock.advance(8000);
    expect(dialled).toEqual(['a 11000', 'b 11000', 'a 13000', 'b 13000', 'a 17000', 'b 17000']);
    follower.stop();
    await clock.advance(100_000);
    expect(dialled).toHaveLength(6);
  });

  it('dials a node at its configured address first, then alternates with the address that peers report', () => {
    const directory = new MemberDirectory({ a: old }, true);
    directory.missed('a', old);
    expect(directory.lookup('a')).toEqual(old);
    directory.learnAddresses(
      new Map([
        ['a', moved],
        ['b', old],
      ]),
    );
    expect([directory.lookup('a'), directory.nodes]).toEqual([old, ['a', 'b']]);
    directory.missed('a', old);
    expect(directory.lookup('a')).toEqual(moved);
    // A dial that began before.
    directory.missed('a', old);
    expect(directory.lookup('a')).toEqual(moved);
    directory.missed('a', moved);
    expect(directory.lookup('a')).toEqual(old);
    directory.learnAddresses(new Map());
    expect(directory.nodes).toEqual(['a']);
  });
});

describe('a node whose gossip has a wrong address for a peer', () => {
  it('tries the configured address, and returns to the gossiped one when the peer has moved', () => {
    const directory = new MemberDirectory({ a: old });
    const learn = (ta: string): void =>
      directory.learn({ type: 'Updated', member: member('a', { tags: { ta } }) });
    learn('10.0.0.9:9');
    directory.missed('a', moved);
    expect(directory.lookup('a')).toEqual(old);
    learn('10.0.0.9:9');
    expect(directory.lookup('a')).toEqual(old);
    learn('10.0.0.8:8');
    expect(directory.lookup('a')).toEqual({ host: '10.0.0.8', port: 8 });
  });
});
