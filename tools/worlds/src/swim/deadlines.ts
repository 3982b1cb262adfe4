/**
 * Checks how long a member may be wrong about another one, once the faults of a run have ended. Eventual convergence proves little:
 * push/pull repairs every mistake, but with the default timings only after half a minute or more.
 *
 * A timer runs while both members are up and can reach each other, and restarts when they can again.
 */
import type { World } from '@cluster/sim';
import type { Member } from '@cluster/swim';
import type { SwimEngine } from '@cluster/swim/internal';

export interface DeadlinesMs {
  readonly suspect: number;
  readonly dead: number;
  /** From the first ping that comes from the dead member. */
  readonly heard: number;
}

/** One member's suspect or dead verdict on another, at one incarnation. */
interface Doubt {
  readonly sinceMs: number;
  heardMs: number;
}

const everyMs = 20;

export class Deadlines {
  readonly #world: World;
  readonly #engines: ReadonlyMap<string, SwimEngine>;
  readonly #limits: DeadlinesMs;
  #doubts = new Map<string, Doubt>();
  #dueMs = 0;

  constructor(world: World, engines: ReadonlyMap<string, SwimEngine>, limits: DeadlinesMs) {
    this.#world = world;
    this.#engines = engines;
    this.#limits = limits;
    world.onStep(() => this.#look());
  }

  /** A ping from a member has arrived at the observer. */
  pinged(observer: string, member: Member): void {
    const doubt = this.#doubts.get(keyOf(observer, member));
    if (doubt === undefined || member.state !== 'Dead') return;
    this.#world.counters.add('pingsOfTheDead');
    doubt.heardMs = Math.min(doubt.heardMs, this.#world.nowMs);
  }

  #look(): void {
    const { nowMs } = this.#world;
    if (nowMs < this.#dueMs) return;
    this.#dueMs = nowMs + everyMs;
    const before = this.#doubts;
    this.#doubts = new Map();
    for (const [observer, engine] of this.#engines) {
      if (engine.counts.suspect + engine.counts.dead === 0 || !this.#runs(observer)) continue;
      for (const member of engine.members()) {
        const isHeld = member.state === 'Dead' && this.#isConnected(observer, member.name);
        if (!isHeld && member.state !== 'Suspect') continue;
        const key = keyOf(observer, member);
        const doubt = before.get(key) ?? { sinceMs: nowMs, heardMs: Infinity };
        this.#doubts.set(key, doubt);
        this.#check(observer, member, doubt);
      }
    }
  }

  #check(observer: string, { name, state }: Member, { sinceMs, heardMs }: Doubt): void {
    const world = this.#world;
    const { suspect, dead, heard } = this.#limits;
    if (state === 'Suspect' && world.nowMs - sinceMs > suspect)
      world.fail('a suspicion ends in time', `${observer} has had member ${name} suspect for ${suspect} ms`, {
        kind: 'member',
        id: name,
      });
    if (state === 'Dead' && world.nowMs - sinceMs > dead)
      world.fail(
        'a living, connected member does not stay dead',
        `${observer} has had member ${name} dead for ${dead} ms, although they reach one another`,
        { kind: 'member', id: name },
      );
    if (world.nowMs - heardMs > heard)
      world.fail(
        'a member that is heard from does not stay dead',
        `${observer} still has member ${name} dead, ${heard} ms after a ping came from it`,
        { kind: 'member', id: name },
      );
  }

  #runs(name: string): boolean {
    const state = this.#engines.get(name)?.agentState ?? '';
    return state.startsWith('running') && this.#world.isUp(name) && !this.#world.isPaused(name);
  }

  #isConnected(a: string, b: string): boolean {
    return this.#runs(b) && this.#world.reaches(a, b) && this.#world.reaches(b, a);
  }
}

const keyOf = (observer: string, { name, state, incarnation }: Member): string =>
  `${observer} ${name} ${state} ${incarnation}`;
