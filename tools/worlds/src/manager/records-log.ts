/** The simulated Raft group of the control store. */
import { LogStore, RecordsReplica } from '@cluster/leases';
import type { NodePorts, World } from '@cluster/sim';
import { type LogFaults, LogSimulation } from './log-simulation.ts';

export class RecordsLogSimulation extends LogSimulation<RecordsReplica> {
  /** @param names members of the group. */
  constructor(world: World, names: readonly string[], faults?: Partial<LogFaults>) {
    super(world, names, () => new RecordsReplica(), faults);
  }

  /** To be called when a process of a member starts. */
  store(ports: NodePorts): LogStore {
    const { log, replica } = this.join(ports);
    return new LogStore(log, replica, { callMs: 300 });
  }
}
