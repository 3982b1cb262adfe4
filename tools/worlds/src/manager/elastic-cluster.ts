/**
 * Whole nodes that form a cluster by themselves, lose a voter or its disk, and repair that, all under faults. It checks end to end, with
 * real Raft groups for the data, a shard and the control store, what `bootstrap-world.ts` and `autopilot-world.ts` check on models.
 */
import type { ClusterError } from '@cluster/core';
import type { ManagerConfigInput } from '@cluster/manager';
import { simulatedManager } from '@cluster/manager/simulated';
import { nemesis, type NodePorts, type OwnWorld, type World } from '@cluster/sim';
import { invariants } from './bootstrap-checker.ts';
import { Tally } from './tally.ts';

type Manager = ReturnType<typeof simulatedManager>;
/** `expect`: `voters: { expect: 3 }`. `alone`: as `create(address)`. `listed`: grown from `voters: ['n1']` by `addNode`. */
type Mode = 'expect' | 'alone' | 'listed';

interface Running {
  readonly manager: Manager;
  readonly tallies: ReadonlyMap<number, Tally>;
  term: number;
  /** It has met the cluster: before that, a node that starts alone is a cluster of its own. */
  hasMet: boolean;
  lock: { isHeld(): boolean } | null;
}

const faultsMs = 5000;
const calmMs = 90_000;
const shardGroup = 3;
const encoder = new TextEncoder();

class ElasticCluster {
  readonly #world: World;
  readonly #mode: Mode;
  readonly #names: string[];
  readonly #running = new Map<string, Running>();
  readonly #leaders = new Map<number, string>();
  readonly #acknowledged: { readonly group: number; readonly key: string }[] = [];
  #isWriting = true;
  #writes = 0;

  constructor(world: World) {
    this.#world = world;
    this.#mode = world.prng.pick(['expect', 'expect', 'alone', 'listed'] as const) as Mode;
    this.#names = Array.from({ length: this.#mode === 'listed' ? 3 : 5 }, (_, i) => `n${i + 1}`);
  }

  async run(): Promise<void> {
    const world = this.#world;
    const { prng } = world;
    for (const name of this.#names) {
      world.spawn(name, (ports) => this.#boot(ports), { down: true });
      world.after(2000 * prng.float(), () => world.isUp(name) || world.restart(name));
    }
    this.#act();
    await this.#disturb(this.#mode === 'expect');
    if (this.#mode === 'listed')
      for (const id of ['n2', 'n3'])
        await world.settle((this.#running.get('n1') as Running).manager.addNode({ id }));
    await this.#converge();

    const { leaderId, voters } = this.#leadership();
    const victim =
      this.#mode === 'listed' ? 'n1' : ((prng.chance(0.5) ? leaderId : prng.pick(voters)) as string);
    // A node that starts alone cannot know of the cluster before it has joined, so it does not return with a wiped disk.
    const isWiped = this.#mode === 'listed' || (this.#mode === 'expect' && prng.chance(0.5));
    world.counters.add(isWiped ? 'disksWiped' : 'votersLost');
    world.perform({ type: isWiped ? 'wipe' : 'crash', node: victim });
    this.#running.delete(victim);
    if (isWiped) world.after(3000 * prng.float(), () => world.isUp(victim) || world.restart(victim));
    else this.#names.splice(this.#names.indexOf(victim), 1);
    // Nor can a single listed voter, while it is partitioned from all its `join` addresses.
    await this.#disturb(this.#mode !== 'listed', isWiped ? [] : [victim]);
    await this.#converge();
    this.#isWriting = false;
    await this.#converge();
    world.counters.add('writesAcknowledged', this.#acknowledged.length);
  }

  #configOf(name: string): ManagerConfigInput {
    const join = this.#names.map((other) => `${this.#world.addressOf(other)}:7946`);
    const voters = { expect: 3, replaceAfterMs: 2000 };
    const datacenter = ['north', 'south', 'west'][Math.floor((Number(name.slice(1)) - 1) / 2)] as string;
    if (this.#mode === 'listed') return { join, voters: name === 'n1' ? [name] : [] };
    return this.#mode === 'expect'
      ? { join, voters, datacenter }
      : { voters, datacenter, bootstrap: 'alone' };
  }

  #boot(ports: NodePorts): object {
    const world = this.#world;
    const { name } = ports;
    const tallies = new Map([0, shardGroup].map((group) => [group, new Tally(world)]));
    const log: NodePorts['logger']['log'] = (level, message) => {
      if (level === 'error') world.fail('nothing is logged as an error', `${name}: ${message}`);
    };
    const manager = simulatedManager(
      { ...ports, logger: { log } },
      {
        database: tallies.get(0),
        shards: [{ group: shardGroup, name: 'shard', database: tallies.get(shardGroup) as Tally }],
        config: this.#configOf(name),
      },
    );
    const running: Running = {
      manager,
      tallies,
      term: 0,
      hasMet: this.#mode !== 'alone' || name === 'n1' || ports.incarnation > 1,
      lock: null,
    };
    this.#running.set(name, running);
    const start = async (): Promise<void> => {
      await manager.start();
      if (!running.hasMet) await manager.joinCluster(`${world.addressOf('n1')}:7946`);
      running.hasMet = true;
    };
    start().catch((error: ClusterError) => world.fail('a node starts', `${name}: ${error.line}`));
    return {};
  }

  async #disturb(hasFaults: boolean, lost: readonly string[] = []): Promise<void> {
    const world = this.#world;
    const weights = { blackout: 0, crashAtDisk: 0, crashTwice: 0, pause: 4 };
    const script = nemesis(world.prng, {
      nodes: this.#names,
      durationMs: faultsMs,
      everyMs: 900,
      lastsMaxMs: 3000,
      downMax: 2,
      weights,
    });
    // `calm` would restart a node that is lost for good.
    if (hasFaults) world.schedule(script.filter(({ type }) => type !== 'calm'));
    await world.pass(faultsMs + 1);
    world.heal();
    world.setNetwork({});
    for (const name of this.#names.filter((one) => !lost.includes(one))) {
      if (!world.isUp(name)) world.restart(name);
      else if (world.isPaused(name)) world.resume(name);
    }
  }

  /** The nodes that run now and have met the cluster. */
  #live(): readonly (readonly [string, Running])[] {
    const world = this.#world;
    return [...this.#running].filter(
      ([name, { manager, hasMet }]) =>
        hasMet && world.isUp(name) && !world.isPaused(name) && manager.state.startsWith('running'),
    );
  }

  /** Writes, asks for a lock, and checks the invariants, again and again. */
  #act(): void {
    const world = this.#world;
    const { prng } = world;
    world.after(prng.exponential(150), () => this.#act());
    const live = this.#live();
    for (const [name, running] of live) {
      const { leaderId, term } = running.manager.leadership.status();
      if (term < running.term)
        world.fail(invariants.risingTerms, `${name} reports term ${term} after ${running.term}`);
      running.term = term;
      if (leaderId === null) continue;
      const first = this.#leaders.get(term) ?? leaderId;
      if (first !== leaderId) world.fail(invariants.oneLeader, `${first} and ${leaderId} lead term ${term}`);
      this.#leaders.set(term, first);
    }
    const holders = live.filter(([, { lock }]) => lock?.isHeld() === true).map(([name]) => name);
    if (holders.length > 1) world.fail('a lock has one holder', holders.join(' and '));
    const [, running] = prng.pick(live) ?? [];
    if (running === undefined || !this.#isWriting) return;
    const [group, key] = [prng.pick([0, shardGroup]) ?? 0, `w${++this.#writes}`];
    const write =
      group === 0 ? running.manager.query(key) : running.manager.propose(encoder.encode(key), { group });
    // The outcome of a failed call is unknown.
    write.then(() => this.#acknowledged.push({ group, key })).catch(() => undefined);
    if (running.lock?.isHeld() === true || !prng.chance(0.2)) return;
    running.manager.leases
      .tryAcquire('job')
      .then((lock) => {
        if (lock !== null) world.counters.add('locksGranted');
        return (running.lock = lock ?? running.lock);
      })
      .catch(() => undefined);
  }

  #leadership(): { readonly leaderId: string | null; readonly voters: readonly string[] } {
    const statuses = this.#live().map(([, { manager }]) => manager.leadership.status());
    return statuses.find(({ isLeader }) => isLeader) ?? { leaderId: null, voters: [] };
  }

  async #converge(): Promise<void> {
    const acknowledged = [...this.#acknowledged];
    for (let waitedMs = 0, stableMs = 0; stableMs < 1500; waitedMs += 500) {
      const open = this.#open(acknowledged);
      stableMs = open === null ? stableMs + 500 : 0;
      if (open !== null && waitedMs >= calmMs)
        this.#world.fail('after the faults, three live voters have every write', open);
      await this.#world.pass(500);
    }
  }

  #open(acknowledged: readonly { readonly group: number; readonly key: string }[]): string | null {
    const { leaderId, voters } = this.#leadership();
    if (leaderId === null) return 'there is no leader';
    if (voters.length !== 3 || voters.some((id) => !this.#names.includes(id)))
      return `the voters are ${voters.join(', ')}`;
    const datacentersOf = (names: readonly string[]): number =>
      new Set(names.map((name) => this.#configOf(name).datacenter)).size;
    if (datacentersOf(voters) < datacentersOf(this.#names)) return `${voters.join(', ')} share a datacenter`;
    for (const name of voters) {
      const { manager, tallies } = this.#running.get(name) ?? {};
      if (manager?.leadership.status().leaderId !== leaderId) return `${name} does not follow ${leaderId}`;
      const missing = acknowledged.find(({ group, key }) => tallies?.get(group)?.counts.has(key) !== true);
      if (missing !== undefined) return `${name} lacks ${missing.key} in group ${missing.group}`;
    }
    const hasLock = this.#live().some(([, { lock }]) => lock?.isHeld() === true);
    return hasLock || !this.#isWriting ? null : 'no node holds the lock';
  }
}

export default {
  name: 'elastic-cluster',
  mustHappen: ['disksWiped', 'votersLost', 'locksGranted', 'writesAcknowledged'],
  run: (world) => new ElasticCluster(world).run(),
} satisfies OwnWorld;
