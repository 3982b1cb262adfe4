/** Complete members with quorum on top, under the strategies that use the gossip view. */
import type { Clock } from '@cluster/core';
import { World } from '@cluster/sim';
import {
  fixedRoster,
  LeaseLedger,
  type LeasePort,
  type MembershipEvent,
  type QuorumConfigInput,
  type QuorumEngine,
  type QuorumPorts,
  Swim,
} from '@cluster/swim';
import { describe, expect, it } from 'vitest';

const port = 7946;
const outlastMs = 5500;
/** keep-majority with up to five members: the detection bound, then a timer of the same length. */
const decidedMs = 2 * 34_000;

/** Lets pending promises settle without advancing simulated time. */
const settle = (): Promise<void> => new Promise((resolve) => setImmediate(resolve));

class Members {
  readonly world = new World({ seed: 1 });
  readonly names: readonly string[];
  readonly quorums = new Map<string, QuorumEngine>();
  readonly acts: string[] = [];
  /** Each member's events, in order. */
  readonly told = new Map<string, string[]>();
  readonly swims: Swim[] = [];

  private constructor(size: number) {
    this.names = Array.from({ length: size }, (_, i) => `n${i + 1}`);
  }

  static async start(
    size: number,
    quorum: Omit<QuorumConfigInput, 'name'>,
    portsOf: (members: Members) => Partial<QuorumPorts> = () => ({}),
  ): Promise<Members> {
    const members = new Members(size);
    const ports = portsOf(members);
    for (const name of members.names) await members.#start(name, quorum, ports);
    members.world.runFor(10_000);
    await settle();
    for (const events of members.told.values()) events.length = 0;
    return members;
  }

  async stop(): Promise<void> {
    for (const swim of this.swims) await this.#until(swim.stop());
  }

  get holders(): readonly string[] {
    return this.names.filter((name) => this.quorums.get(name)?.holdsQuorum === true);
  }

  states(): readonly string[] {
    return this.names.map((name) => this.quorums.get(name)?.partition.replace('rostered.', '') ?? '');
  }

  async runFor(ms: number): Promise<void> {
    this.world.runFor(ms);
    await settle();
  }

  async #start(
    name: string,
    config: Omit<QuorumConfigInput, 'name'>,
    ports: Partial<QuorumPorts>,
  ): Promise<void> {
    let starting: Promise<Swim> | undefined;
    let clock: Clock | undefined;
    this.world.spawn(name, (given) => {
      clock = given.clock;
      starting = Swim.start({ name, bind: { host: given.host, port } }, given);
      return {};
    });
    const swim = await this.#until(starting as unknown as Promise<Swim>);
    this.swims.push(swim);
    const told: string[] = [];
    this.told.set(name, told);
    void listen(swim, told);
    const owner = {
      standDown: (reason: string) => void this.acts.push(`${name} down ${reason}`),
      takeOver: (names: readonly string[]) => void this.acts.push(`${name} takes ${names.join()}`),
    };
    this.quorums.set(name, swim.quorum(config, { clock: clock as Clock, boot: '1', owner, ...ports }));
    if (name === 'n1') return;
    await this.#until(swim.join([`${this.world.addressOf('n1')}:${port}`]));
  }

  /** Advances time until the promise settles. */
  async #until<T>(promise: Promise<T>): Promise<T> {
    const state = { isDone: false };
    const done = promise.finally(() => (state.isDone = true));
    while (!state.isDone) await this.runFor(10);
    return done;
  }
}

async function listen(swim: Swim, told: string[]): Promise<void> {
  for await (const event of swim.events()) told.push(show(event));
}

const show = (event: MembershipEvent): string => {
  if ('missing' in event) return `${event.type} without ${event.missing.join() || 'nobody'}`;
  return 'member' in event && event.member !== null ? `${event.type} ${event.member.name}` : event.type;
};

/** An arbiter that both sides of every partition can reach. */
const outside = ({ world, names }: Members): Partial<QuorumPorts> => {
  const ledger = new LeaseLedger();
  const lease: LeasePort = {
    take: (request, done) =>
      done({ ok: true, value: ledger.take(request, world.nowMs, world.nowMs - outlastMs) }),
  };
  return { lease, roster: fixedRoster(names) };
};

describe('keep-majority over gossip', () => {
  it('upholds three of five and downs the other two, and all recover once the link is back', async () => {
    const members = await Members.start(5, { strategy: 'keep-majority' });
    const { world } = members;
    expect(members.states()).toEqual([
      'allReachable',
      'allReachable',
      'allReachable',
      'allReachable',
      'allReachable',
    ]);
    world.partition([
      ['n1', 'n2', 'n5'],
      ['n3', 'n4'],
    ]);
    await members.runFor(decidedMs);
    expect(members.holders).toEqual(['n1', 'n2', 'n5']);
    expect(members.states()).toEqual(['surviving', 'surviving', 'downed', 'downed', 'surviving']);
    // Each member is taken over when its own timer expires, and later calls name it again.
    const latest = new Map(members.acts.map((act) => [act.split(' ')[0], act]));
    expect([...latest.values()].toSorted()).toEqual([
      'n1 takes n3,n4',
      'n2 takes n3,n4',
      'n3 down minority',
      'n4 down minority',
      'n5 takes n3,n4',
    ]);
    world.heal();
    for (const name of ['n3', 'n4']) members.quorums.get(name)?.rejoin('2');
    await members.runFor(40_000);
    expect(members.holders).toEqual(members.names);
    expect(members.states()).toEqual([
      'allReachable',
      'allReachable',
      'allReachable',
      'allReachable',
      'allReachable',
    ]);
    await members.stop();
  });

  it('waits while a larger side is declared dead one by one, and does not treat that as instability', async () => {
    const members = await Members.start(14, { strategy: 'keep-majority' });
    const near = members.names.slice(0, 8);
    members.world.partition([near, members.names.slice(8)]);
    await members.runFor(2 * 74_000);
    expect(members.holders).toEqual(near);
    expect(members.acts.filter((act) => act.endsWith('unstable'))).toEqual([]);
    await members.stop();
  });

  it.each([
    [{ strategy: 'keep-majority' }, 26_000],
    [{ strategy: 'keep-majority', stabilityMs: 2000 }, 2000],
    [{ strategy: 'lease-majority' }, 7000],
  ] as const)('with %o, three members decide after %i ms', async (config, windowMs) => {
    const members = await Members.start(3, config, outside);
    const { world } = members;
    const isWaiting = (): boolean => members.states()[0] === 'suspected.stabilizing';
    world.partition([['n1', 'n2'], ['n3']]);
    world.runWhileNot(isWaiting, decidedMs);
    const fromMs = world.nowMs;
    world.runWhileNot(() => !isWaiting(), decidedMs);
    expect(world.nowMs - fromMs).toBeCloseTo(windowMs, -1);
    await members.stop();
  });

  it('stands nobody down if one member is dead, and another one is sometimes unreachable', async () => {
    const members = await Members.start(10, { strategy: 'keep-majority' });
    const steady = members.names.slice(0, 8);
    for (let round = 0; round < 4; round++) {
      members.world.partition([steady, ['n9'], ['n10']]);
      await members.runFor(20_000);
      members.world.heal();
      members.world.partition([[...steady, 'n9'], ['n10']]);
      await members.runFor(30_000);
    }
    await members.runFor(120_000);
    expect(members.states().slice(0, 8)).toEqual(steady.map(() => 'surviving'));
    await members.stop();
  });

  it('stops counting a forgotten member immediately', async () => {
    const members = await Members.start(2, { strategy: 'keep-majority' });
    members.world.partition([['n1'], ['n2']]);
    await members.runFor(10_000);
    expect(members.holders).toEqual(['n1']);
    members.swims[1]?.forget('n1');
    await members.runFor(10);
    expect(members.quorums.get('n2')?.roster.members).toEqual(['n2']);
    await members.stop();
  });

  it('resolves an even split in favour of the side with the lowest name', async () => {
    const members = await Members.start(4, { strategy: 'keep-majority' });
    members.world.partition([
      ['n2', 'n3'],
      ['n1', 'n4'],
    ]);
    await members.runFor(decidedMs);
    expect(members.holders).toEqual(['n1', 'n4']);
    expect(members.states()).toEqual(['surviving', 'downed', 'downed', 'surviving']);
    await members.stop();
  });
});

describe('lease-majority over gossip, with an arbiter reachable from all members', () => {
  it('upholds the majority, because the minority delays its request', async () => {
    const members = await Members.start(5, { strategy: 'lease-majority' }, outside);
    members.world.partition([
      ['n1', 'n2'],
      ['n3', 'n4', 'n5'],
    ]);
    await members.runFor(40_000);
    expect(members.holders).toEqual(['n3', 'n4', 'n5']);
    expect(members.acts.filter((act) => act.includes('down')).toSorted()).toEqual([
      'n1 down fenced',
      'n2 down fenced',
    ]);
    await members.stop();
  });

  it('upholds the minority when the majority has died', async () => {
    const members = await Members.start(5, { strategy: 'lease-majority' }, outside);
    for (const name of ['n3', 'n4', 'n5']) members.world.crash(name);
    await members.runFor(60_000);
    expect(['n1', 'n2'].map((name) => members.quorums.get(name)?.holdsQuorum)).toEqual([true, true]);
    expect(members.states().slice(0, 2)).toEqual(['surviving', 'surviving']);
    await members.stop();
  });
});

describe('a member’s event stream', () => {
  it('includes partition and quorum events, in order with membership events', async () => {
    const members = await Members.start(3, { strategy: 'keep-majority' });
    members.world.partition([['n1', 'n2'], ['n3']]);
    await members.runFor(decidedMs);
    members.world.heal();
    members.quorums.get('n3')?.rejoin('2');
    await members.runFor(40_000);
    // If n3 reconnects to n1 first, its member list accuses n2, which refutes.
    const refuted = ['Suspect n2', 'Updated n2'];
    expect(members.told.get('n1')?.filter((event) => !refuted.includes(event))).toEqual([
      'Suspect n3',
      'Dead n3',
      'PartitionDetected without n3',
      'Joined n3',
      'PartitionHealed without nobody',
    ]);
    // Which of the two n3 declares dead first is random.
    const told = members.told.get('n3')?.filter((event) => !event.startsWith('Suspect')) ?? [];
    expect(told.map((event) => event.split(' ')[0])).toEqual([
      'Dead',
      'PartitionDetected',
      'Dead',
      'QuorumLost',
      'Joined',
      'QuorumRegained',
      'Joined',
      'PartitionHealed',
    ]);
    expect(told[3]).toBe('QuorumLost without n1,n2');
    expect(told[7]).toBe('PartitionHealed without nobody');
    await members.stop();
  });
});
