/** A pool under test, of either implementation: it can be started and observed, and its members killed. */
import type { Usage } from '../process/usage.ts';
import type { Workplace } from '../process/workplace.ts';
import type { CpuShare } from './cpu-share.ts';
import type { PrivateNetwork, Side } from './private-network.ts';
import { Sightings } from './sightings.ts';

export interface Seat {
  readonly name: string;
  readonly side: Side;
  readonly host: string;
  /** Is to be killed, so it has a process of its own. */
  readonly isVictim: boolean;
}

/** The same for both pools. */
export const gossipKey = Buffer.alloc(32, 7).toString('base64');
export const tags = { role: 'database', dc: 'eu-1', rack: 'r7' };

/** Where a pool runs. */
export interface PoolSite {
  readonly place: Workplace;
  readonly network: PrivateNetwork;
  readonly share: CpuShare;
  readonly seats: readonly Seat[];
}

export abstract class TestPool {
  abstract readonly name: 'ours' | 'serf';
  readonly site: PoolSite;
  readonly sightings = new Sightings();

  constructor(site: PoolSite) {
    this.site = site;
  }

  /** Starts all members; each joins through the first one. */
  abstract start(): Promise<void>;
  /** Starts a member in a process of its own, with no state. */
  abstract startAlone(seat: Seat): Promise<void>;
  /** SIGKILL. */
  abstract kill(name: string): Promise<void>;
  /** Of the members that share processes as usual. */
  abstract usage(): Promise<Usage>;

  /** Of members that have a process each, where that is not the usual. */
  async usageAlone(): Promise<Usage | null> {
    return null;
  }

  /** Brings `sightings` up to date. */
  async look(): Promise<void> {}

  /** The command prefix that runs a program on that side, with the pool's CPU share. */
  protected prefixOf(side: Side): readonly string[] {
    return [...this.site.share.prefix, ...this.site.network.prefix(side)];
  }

  protected seedsOf({ name }: Seat): readonly string[] {
    const [first] = this.site.seats as readonly [Seat, ...Seat[]];
    return name === first.name ? [] : [`${first.host}:${gossipPort}`];
  }
}

export const gossipPort = 7946;

/** Three fifths of the members are near, the rest far; victims are spread over both sides. */
export function seats(network: PrivateNetwork, nodes: number, victims: number): readonly Seat[] {
  const near = nearOf(nodes);
  const every = Math.floor((nodes - 1) / Math.max(1, victims));
  return Array.from({ length: nodes }, (_, i): Seat => {
    const [side, index]: [Side, number] = i < near ? ['near', i] : ['far', i - near];
    // Never the first one, through which all others join.
    const isVictim = i > 0 && i % every === 0 && i / every <= victims;
    return { name: `n${i}`, side, host: network.host(side, index), isVictim };
  });
}

export const nearOf = (nodes: number): number => Math.ceil(nodes * 0.6);
