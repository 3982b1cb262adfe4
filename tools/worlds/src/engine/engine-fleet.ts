/** A fleet whose databases are storage engines. */
import { join } from 'node:path';
import { engineDatabase } from '@cluster/manager/node';
import type { Machine } from '../cluster/machine.ts';
import { type ProcessOptions, shardFile } from '../cluster/node-process.ts';
import { Fleet } from '../placement/fleet.ts';
import { invariants } from './invariants.ts';
import { type ListState, openListEngine } from './list-engine.ts';
import type { Plan } from './plan.ts';

export const keysIn = ({ metadata }: ListState): [string, Uint8Array][] =>
  [...metadata].filter(([key]) => key.startsWith('k'));

export class EngineFleet extends Fleet {
  declare readonly mix: Plan;
  /** When each element was first sent. Its key is the element. */
  readonly sentAtMs = new Map<string, number>();
  /** By host and Raft group. */
  readonly #states = new Map<string, ListState>();

  /** Whether the key of this element cannot have expired. A clock may drift. */
  isRetained(element: string): boolean {
    return this.world.nowMs - (this.sentAtMs.get(element) ?? 0) < 0.8 * this.mix.limits.retentionMs;
  }

  stateAt({ name }: Machine, group: number): ListState | undefined {
    return this.#states.get(`${name} ${group}`);
  }

  protected override processOptions(machine: Machine): Omit<ProcessOptions, 'onExit'> {
    const { mix, world } = this;
    const { name } = machine;
    const options = super.processOptions(machine);
    const openEngine = (group: number): ReturnType<typeof openListEngine> =>
      openListEngine({
        disk: machine.disk,
        path: shardFile(group),
        prng: this.host.entropy,
        onDuplicate: (element) => {
          if (this.isRetained(element))
            world.fail(invariants.exactlyOnce, `${name} appends ${element} again`);
          else world.counters.add('key.expired');
        },
        onState: (state) => {
          this.#states.set(`${name} ${group}`, state);
          const { length } = keysIn(state);
          if (length > mix.limits.keysMax)
            world.fail(invariants.bounded, `${name} has ${length} keys in group ${group}`);
        },
      });
    return {
      ...options,
      open: (database) =>
        engineDatabase({
          dir: join(options.directory, database.name),
          open: () => openEngine(database.group),
          classify: ({ statement }) => (statement === 'LIST' ? 'read' : 'write'),
          idempotency: mix.limits,
        }),
    };
  }
}
