/** The event stream: event types, their order, and what happens to events queued for a slow consumer. */
import { EventHub } from '@cluster/core';
import { World } from '@cluster/sim';
import { Swim, type MembershipEvent, type SwimPorts } from '@cluster/swim';
import { describe, expect, it } from 'vitest';
import { coalescing, type Member } from '../src/member.ts';

const member = (name: string, state: Member['state'] = 'Alive', incarnation = 1): Member => ({
  name,
  address: { host: '10.0.0.1', port: 1 },
  state,
  incarnation,
  tags: {},
  lastSeenMs: 0,
  stateChangedMs: 0,
});
type Kind = Extract<MembershipEvent, { member: Member }>['type'];
const event = (type: Kind, name: string, more: object = {}): MembershipEvent => ({
  type,
  member: member(name),
  atMs: 0,
  ...more,
});
const partition = (
  type: 'PartitionDetected' | 'PartitionHealed' | 'QuorumLost' | 'QuorumRegained',
  missing: readonly string[] = [],
): MembershipEvent => ({ type, member: null, side: ['a'], missing, atMs: 0 });
const user = (name: string, coalesce: boolean, lTime: number): MembershipEvent => ({
  type: 'UserEvent',
  member: null,
  name,
  payload: new Uint8Array(0),
  lTime,
  coalesce,
  atMs: 0,
});

/** What a consumer receives if it starts reading only after all these events. */
async function late(happened: readonly MembershipEvent[], capacity = 1024): Promise<string[]> {
  const hub = new EventHub<MembershipEvent>({
    capacity,
    coalesce: coalescing,
    onOverflow: (dropped) => ({ type: 'Overflow', member: null, dropped, atMs: 0 }),
  });
  const reader = hub.subscribe();
  for (const one of happened) hub.publish(one);
  hub.close();
  const seen: string[] = [];
  for await (const one of reader) {
    const about = one.member?.name ?? (one.type === 'UserEvent' ? `${one.name}${one.lTime}` : '');
    const detail = one.type === 'Overflow' ? one.dropped : 'missing' in one ? one.missing.join('') : about;
    seen.push(`${one.type} ${detail}`.trim());
  }
  return seen;
}

describe('events queued for a slow consumer', () => {
  it('drop suspicions and updates superseded by a later event about the same member', async () => {
    expect(
      await late([
        event('Joined', 'a'),
        event('Suspect', 'a'),
        event('Updated', 'a'),
        event('Suspect', 'b'),
        event('Updated', 'a'),
        event('Suspect', 'a'),
        event('Dead', 'a'),
        event('Updated', 'c'),
      ]),
    ).toEqual(['Joined a', 'Suspect b', 'Dead a', 'Updated c']);
  });

  it('keep every join, failure, leave and reap, in order', async () => {
    const life = [
      event('Joined', 'a'),
      event('Dead', 'a'),
      event('Joined', 'a'),
      event('Left', 'a'),
      event('Reaped', 'a'),
      event('Joined', 'a'),
    ];
    expect(await late(life)).toEqual(life.map(({ type }) => `${type} a`));
  });

  it('keep the latest conflict per name, and the one that reports a lost name', async () => {
    expect(
      await late([
        event('Conflict', 'a'),
        event('Conflict', 'b'),
        event('Conflict', 'a'),
        event('Conflict', 'a', { lost: true }),
        event('Conflict', 'a'),
      ]),
    ).toEqual(['Conflict b', 'Conflict a', 'Conflict a']);
  });

  it('keep the latest sides of a partition, and every quorum change', async () => {
    expect(
      await late([
        partition('PartitionDetected', ['b']),
        partition('QuorumLost'),
        partition('PartitionDetected', ['b', 'c']),
        partition('QuorumRegained'),
        partition('PartitionHealed'),
        partition('QuorumLost'),
      ]),
    ).toEqual(['QuorumLost', 'PartitionDetected bc', 'QuorumRegained', 'PartitionHealed', 'QuorumLost']);
  });

  it('coalesce user events by name when the sender allows it', async () => {
    expect(
      await late([user('x', true, 1), user('y', false, 2), user('x', true, 3), user('y', false, 4)]),
    ).toEqual(['UserEvent y2', 'UserEvent x3', 'UserEvent y4']);
  });

  it('are bounded: a flapping member takes one slot, and the excess becomes one Overflow', async () => {
    const flapping = Array.from({ length: 100_000 }, (_, i) => event(i % 2 ? 'Updated' : 'Suspect', 'a'));
    expect(await late(flapping, 16)).toEqual(['Updated a']);
    const dying = Array.from({ length: 20 }, (_, i) => event('Dead', `m${i}`));
    const seen = await late(dying, 16);
    expect(seen.slice(0, 2)).toEqual(['Overflow 4', 'Dead m4']);
    expect(seen).toHaveLength(17);
  });
});

describe('a member’s event stream', () => {
  it('has the configured limit, and gives each consumer the events since it subscribed', async () => {
    const world = new World({ seed: 1 });
    let ports: SwimPorts | null = null;
    world.spawn('n1', (given) => {
      ports = given;
      return { stop: () => undefined };
    });
    world.runFor(1);
    const given = ports as unknown as SwimPorts;
    const starting = Swim.start(
      { name: 'n1', bind: { host: world.addressOf('n1'), port: 7946 }, eventsMax: 16 },
      given,
    );
    world.runFor(100);
    const swim = await starting;
    const slow = swim.events();
    for (let i = 0; i < 20; i++) swim.sendEvent(`e${i}`);
    const seen: string[] = [];
    for (let i = 0; i < 17; i++) seen.push((await slow.next()).value?.type ?? 'nothing');
    expect(seen).toEqual(['Overflow', ...Array.from({ length: 16 }, () => 'UserEvent')]);
    await swim.stop();
    expect((await slow.next()).done).toBe(true);
  });
});

describe('a member’s API call', () => {
  it('rejects an invalid argument before any side effect, and accepts a single seed as a string', async () => {
    const world = new World({ seed: 2 });
    const given: SwimPorts[] = [];
    for (const name of ['n1', 'n2'])
      world.spawn(name, (ports) => {
        given.push(ports);
        return { stop: () => undefined };
      });
    world.runFor(1);
    const starting = given.map((ports, at) =>
      Swim.start({ name: `n${at + 1}`, bind: { host: world.addressOf(`n${at + 1}`), port: 7946 } }, ports),
    );
    world.runFor(100);
    const [swim, other] = (await Promise.all(starting)) as [Swim, Swim];
    const wrong = async (call: () => unknown, message: string): Promise<void> => {
      await expect((async () => call())()).rejects.toMatchObject({
        code: 'SWIM_ARGUMENT_INVALID',
        message: expect.stringContaining(message),
      });
    };
    const before = swim.self;
    await wrong(
      () => swim.join([7946] as never),
      'join(seeds) must be "host:port", { host, port }, or an array of them',
    );
    await wrong(
      () => swim.join(['a:1'], { signal: 5 as never }),
      'join(options.signal) must be an AbortSignal',
    );
    await wrong(
      () => swim.setTags({ rack: 7 as never }),
      'setTags(tags) must be an object with string values',
    );
    await wrong(
      () => swim.sendEvent('a', 5 as never),
      'sendEvent(payload) must be a string or a Uint8Array, without a lone surrogate (it is 5)',
    );
    await wrong(() => swim.query('a', '', { timeout: 5 } as never), 'did you mean "timeoutMs"?');
    await wrong(() => swim.onQuery('a', null as never), 'onQuery(handler) must be a function (it is null)');
    await wrong(() => swim.vouch('n2', '10.0.0.1:1' as never), 'vouch(address) must be an address');
    await wrong(() => swim.probeNext(7 as never), 'probeNext(member) must be');
    await wrong(() => swim.changeKey('Install' as never, 'x'), 'did you mean "install"?');
    await wrong(
      () => swim.metadata.set('a', 7 as never),
      'metadata.set(value) must be a string or a Uint8Array',
    );
    expect(swim.self).toMatchObject({ incarnation: before.incarnation, tags: before.tags });
    const joined = other.join(`${world.addressOf('n1')}:7946`);
    // Seed names are handled before the network is used.
    await Promise.resolve();
    await Promise.resolve();
    world.runFor(1000);
    expect(await joined).toBe(1);
    await Promise.all([swim.stop(), other.stop()]);
  });
});
