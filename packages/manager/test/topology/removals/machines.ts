// Simulated nodes without databases, of which several may have one node ID: the machines `c` and `c2` both run the node `c`.
import type { DuplexPort } from '@cluster/core';
import { World } from '@cluster/sim';
import type { ManagerConfigInput } from '../../../src/generated/options.ts';
import { simulatedManager } from '../../../src/simulated.ts';
import type { Manager } from '../../simulated-cluster.ts';

const raft = { heartbeatMs: 200, electionTimeoutMinMs: 600, electionTimeoutMaxMs: 1000 };
export const voters = ['a', 'b', 'c'];

export class Machines {
  readonly world = new World({ seed: 7 });
  readonly errors: string[] = [];
  /** The transport connections that were dialled. */
  dials = 0;
  readonly #managers = new Map<string, Manager>();
  readonly #configs = new Map<string, ManagerConfigInput>();

  /** Starts three voters and these gateways. */
  static async start(gateways: readonly string[] = [], config: ManagerConfigInput = {}): Promise<Machines> {
    const machines = new Machines();
    for (const name of [...voters, ...gateways])
      await machines.start(name, { voters, join: machines.seeds, ...config });
    await machines.world.pass(4000);
    return machines;
  }

  get seeds(): string[] {
    return ['a', 'b'].map((name) => this.addressOf(name));
  }

  addressOf(machine: string): string {
    this.#declare(machine);
    return `${this.world.addressOf(machine)}:7946`;
  }

  at(machine: string): Manager {
    return this.#managers.get(machine) as Manager;
  }

  /** Starts the machine, or restarts it with its last settings. */
  async start(machine: string, config?: ManagerConfigInput): Promise<void> {
    this.#declare(machine);
    if (config !== undefined) this.#configs.set(machine, config);
    if (this.world.isUp(machine)) this.world.crash(machine);
    this.world.restart(machine);
    await this.world.settle(this.at(machine).start());
  }

  /** The gossip address of a node at each of these machines that lists it. */
  listed(nodeId: string, ...at: readonly string[]): readonly string[] {
    return at
      .flatMap((one) => this.at(one).getClusterMembers())
      .flatMap(({ id, addr }) => (id === nodeId ? addr : []));
  }

  file(machine: string, path: string): string {
    return Buffer.from(new Map(this.world.diskOf(machine).readFiles()).get(path) ?? []).toString();
  }

  isolate(machine: string, from: readonly string[]): void {
    for (const other of from) {
      this.world.cut(machine, other);
      this.world.cut(other, machine);
    }
  }

  #declare(machine: string): void {
    if (this.#configs.has(machine)) return;
    this.#configs.set(machine, {});
    const log = (level: string, message: string): void => {
      if (level === 'error') this.errors.push(`${machine}: ${message}`);
    };
    this.world.spawn(
      machine,
      (ports) => {
        const dial: DuplexPort['dial'] = (to, ...rest) => {
          if (to.port === 7947) this.dials++;
          return ports.streams.dial(to, ...rest);
        };
        const own = {
          ...ports,
          name: machine.charAt(0),
          streams: { ...ports.streams, dial },
          logger: { log },
        };
        this.#managers.set(
          machine,
          simulatedManager(own, { config: { raft, ...this.#configs.get(machine) } }),
        );
        return {};
      },
      { down: true },
    );
  }
}
