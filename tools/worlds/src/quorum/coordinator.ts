/** Simulates the coordinator: it has the agreed roster and the lease. Nodes reach it late or not at all. */
import type { Clock, Done } from '@cluster/core';
import type { NodePorts, World } from '@cluster/sim';
import { LeaseLedger, type LeasePort, type Roster, type RosterChange, type RosterPort } from '@cluster/swim';
import { changeRoster } from '@cluster/swim/internal';
import type { LeaseAnswer } from '@cluster/swim/quorum-lease';
import { LeaseLog, type LeaseLogOptions } from './lease-log.ts';

export interface CoordinatorOptions {
  readonly world: World;
  readonly members: readonly string[];
  readonly leaseOutlastMs: number;
  /** The coordinator also grants the lease. */
  readonly arbitrates: boolean;
  /**
   * All sides of a partition reach the coordinator, like an external store. Otherwise it is at one node, and reachable
   * only where that is.
   */
  readonly isOutside: boolean;
  /** The lease is in a replicated log, and not in one process. */
  readonly isLogged: boolean;
  readonly replica?: LeaseLogOptions['replica'];
}

const pollMs = 200;
const missRate = 0.3;

export class Coordinator {
  readonly #options: CoordinatorOptions;
  readonly #ledger = new LeaseLedger();
  readonly #log: LeaseLog | null;
  /** The last roster that each node knew. It is kept over restarts, as the port promises. */
  readonly #known = new Map<string, Roster>();
  #roster: Roster;
  #seat: string;

  constructor(options: CoordinatorOptions) {
    this.#options = options;
    this.#roster = { epoch: 1, members: options.members };
    this.#seat = options.members[0] ?? '';
    const { world, leaseOutlastMs: outlastMs, replica } = options;
    const reached = (node: string): boolean => this.#reached(node);
    this.#log = options.isLogged ? new LeaseLog({ world, outlastMs, replica, reached }) : null;
  }

  get roster(): Roster {
    return this.#roster;
  }

  /** The node whose network the lease is granted from, also while its process is down. Null if all sides reach it, or there is no lease. */
  get leaseSeat(): string | null {
    return this.#options.arbitrates && !this.#options.isOutside ? this.#seat : null;
  }

  /** The roster port of one node, which learns of changes with a delay. */
  rosterPort(ports: NodePorts): RosterPort {
    const { world } = this.#options;
    const { name, clock } = ports;
    const listeners = new Set<(roster: Roster) => void>();
    const current = (): Roster => this.#known.get(name) ?? { epoch: 1, members: this.#options.members };
    const poll = (): void => {
      clock.setTimer(pollMs, poll);
      if (current().epoch === this.#roster.epoch || world.prng.chance(missRate) || !this.#reached(name))
        return;
      this.#known.set(name, this.#roster);
      for (const listener of listeners) listener(this.#roster);
    };
    poll();
    return {
      current,
      onChange: (listener) => {
        listeners.add(listener);
        return () => void listeners.delete(listener);
      },
      propose: (change, epoch, done) => this.#propose(name, clock, change, epoch, done),
    };
  }

  leasePort(ports: NodePorts): LeasePort {
    const { world, leaseOutlastMs } = this.#options;
    const { name, clock } = ports;
    if (this.#log !== null) return this.#log.leasePort(ports);
    return {
      take: (request, done) => {
        if (!this.#reached(name)) return;
        clock.setTimer(world.prng.float() * 5, () => {
          const value: LeaseAnswer = this.#ledger.take(request, world.nowMs, world.nowMs - leaseOutlastMs);
          clock.setTimer(world.prng.float() * 5, () => done({ ok: true, value }));
        });
      },
    };
  }

  #propose(name: string, clock: Clock, change: RosterChange, epoch: number, done: Done<Roster>): void {
    const { world } = this.#options;
    clock.setTimer(world.prng.float() * 20, () => {
      // If members grant quorum, a majority of them agrees on the roster. A node that holds quorum is always in contact
      // with them.
      const isAgreed = epoch === this.#roster.epoch && (!this.#options.arbitrates || this.#reached(name));
      if (!isAgreed) return done({ ok: true, value: this.#roster });
      this.#roster = changeRoster(this.#roster, change);
      // The coordinator moves to the node that has changed the roster.
      this.#seat = name;
      world.counters.add('rosterChanges');
      done({ ok: true, value: this.#roster });
    });
  }

  #reached(name: string): boolean {
    const { world, isOutside } = this.#options;
    return isOutside || (world.reaches(name, this.#seat) && world.reaches(this.#seat, name));
  }
}
