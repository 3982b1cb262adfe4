/**
 * Populates the WAN pool, as Consul's flood join does: members of a datacenter announce their WAN address in a tag, and are joined
 * to the WAN pool as well. So one join between two datacenters is enough to connect all their members.
 *
 * Neither pool decides anything for the other: a member that is unreachable across datacenters is dead in one pool, and stays alive
 * in the other.
 */
import {
  type Address,
  type Clock,
  ClusterError,
  type Done,
  type Logger,
  type TimerHandle,
} from '@cluster/core';
import type { Member } from '../member.ts';
import { parseAddress } from '../wire/addresses.ts';

/** The part of a pool that `FloodJoin` uses. `SwimEngine` implements it. */
export interface FloodPool {
  members(): readonly Member[];
  join(seeds: readonly Address[], done: Done<number>): unknown;
}

/** The two pools, and how often missing members are joined. */
export interface FloodJoinOptions {
  readonly datacenter: string;
  readonly clock: Clock;
  readonly logger: Logger;
  readonly lan: Pick<FloodPool, 'members'>;
  readonly wan: FloodPool;
  readonly periodMs: number;
}

/** Tag in the LAN pool: the member's address in the WAN pool. */
export const wanTag = 'wan';
/** Tag in the WAN pool: the name of the member's datacenter. */
export const datacenterTag = 'dc';

/** The name in the WAN pool, which must be unique across all datacenters. */
export const wanName = (name: string, datacenter: string): string => `${name}.${datacenter}`;

/** Joins all members of a datacenter to the WAN pool. */
export class FloodJoin {
  readonly #options: FloodJoinOptions;
  #seeds: readonly Address[] = [];
  #timer: TimerHandle | null = null;
  #joining = false;

  constructor(options: FloodJoinOptions) {
    this.#options = options;
  }

  start(): void {
    this.#joinMissing();
  }

  stop(): void {
    this.#timer?.cancel();
    this.#timer = null;
  }

  /** Sets the seeds in other datacenters. They are tried whenever no other datacenter is known. */
  remember(seeds: readonly Address[]): void {
    this.#seeds = seeds;
  }

  #joinMissing(): void {
    const { clock, logger, periodMs, wan } = this.#options;
    this.#timer = clock.setTimer(periodMs, () => this.#joinMissing());
    const targets = this.#targets();
    if (targets.length === 0 || this.#joining) return;
    this.#joining = true;
    wan.join(targets, (outcome) => {
      this.#joining = false;
      // Tried again in the next period, as long as they are missing.
      if (!outcome.ok) logger.log('debug', 'failed to join the WAN pool', { error: outcome.error.line });
    });
  }

  /** Members of this datacenter that are missing from the WAN pool, and the seeds when that pool has no member of another datacenter. */
  #targets(): readonly Address[] {
    const { datacenter, lan, wan } = this.#options;
    const known = wan.members();
    const alive = new Set(known.filter(({ state }) => state === 'Alive').map(({ name }) => name));
    const missing = lan
      .members()
      .filter(({ name, state }) => state === 'Alive' && !alive.has(wanName(name, datacenter)))
      .map(({ tags }) => addressOf(tags[wanTag]))
      .filter((address) => address !== null);
    const isAlone = known.every(({ tags }) => tags[datacenterTag] === datacenter);
    return isAlone ? [...missing, ...this.#seeds] : missing;
  }
}

/** Null for a tag that holds no address: a peer can send any string. */
function addressOf(text: string | undefined): Address | null {
  if (text === undefined) return null;
  try {
    return parseAddress(text);
  } catch (error) {
    if (ClusterError.is(error)) return null;
    throw error;
  }
}
