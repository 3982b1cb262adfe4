/** Simulates a lease in a replicated log. The coordinator is its leader, and each node has a replica with the clock of that node. */
import type { Clock } from '@cluster/core';
import type { NodePorts, World } from '@cluster/sim';
import type { LeasePort } from '@cluster/swim';
import { LeaseReplica, LoggedLease } from '@cluster/swim/quorum-lease';
import { LogSimulation, type SimulatedReplica } from '../manager/log-simulation.ts';

export interface LeaseLogOptions {
  readonly world: World;
  readonly outlastMs: number;
  /** Whether a node reaches the log. */
  readonly reached: (node: string) => boolean;
  /** A replica with a planted bug. */
  readonly replica?: ((clock: Pick<Clock, 'nowMs'>) => SimulatedReplica) | undefined;
}

const faults = { lossRate: 0.05, lateRate: 0.03, twiceRate: 0.05, lateMs: 3000 };

export class LeaseLog extends LogSimulation<SimulatedReplica> {
  readonly #options: LeaseLogOptions;

  constructor(options: LeaseLogOptions) {
    const { world, replica } = options;
    super(world, [], () => replica?.({ nowMs: () => world.nowMs }) ?? new LeaseReplica(), faults);
    this.#options = options;
  }

  /** The lease port of one process. */
  leasePort(ports: NodePorts): LeasePort {
    const { outlastMs, reached, replica } = this.#options;
    const lease: LoggedLease = new LoggedLease({
      clock: ports.clock,
      outlastMs,
      propose: (command, done) => {
        if (reached(ports.name)) log.propose(command, 10 * faults.lateMs, done);
      },
    });
    const { log } = this.join(ports, replica?.(ports.clock), (index) => lease.applied(index));
    return lease;
  }

  /** A request that was sent is committed, even if a partition has begun since. */
  protected override reachesLeader(): boolean {
    return true;
  }

  protected override hearsLeader(name: string): boolean {
    return this.#options.reached(name);
  }
}
