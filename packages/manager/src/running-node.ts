/** What every call to a node needs before it begins: the node's services, a deadline, and the log that counts. */
import type { CallOptions } from '@cluster/core';
import { Deadline } from './deadline.ts';
import { managerError } from './errors.ts';
import type { Environment } from './environment.ts';
import type { Runtime } from './runtime.ts';
import type { Services } from './services.ts';

export class RunningNode {
  readonly environment: Environment;
  readonly runtime: Runtime;
  readonly #assertOpen: (what: string) => void;

  /** @param assertOpen throws where the node does not run. */
  constructor(environment: Environment, runtime: Runtime, assertOpen: (what: string) => void) {
    this.environment = environment;
    this.runtime = runtime;
    this.#assertOpen = assertOpen;
  }

  /** @throws ClusterError `MANAGER_NOT_RUNNING`, `MANAGER_LEFT`, `MANAGER_STOPPED`, `MANAGER_FAILED` */
  services(what: string): Services {
    this.#assertOpen(what);
    if (this.runtime.services === null) throw managerError('MANAGER_INTERNAL', 'running without services.');
    return this.runtime.services;
  }

  deadline({ signal, timeoutMs }: CallOptions): Deadline {
    const { clock, config } = this.environment;
    const deadline = new Deadline(clock, timeoutMs ?? config.queryTimeoutMs, signal);
    deadline.checkFirst('MANAGER_QUERY_TIMEOUT');
    return deadline;
  }

  /**
   * Just after a start or a join, it may be open for a moment which log this node uses. Waits for that, and returns the options with the
   * time that is left.
   */
  async logDecided<Options extends CallOptions>(options: Options): Promise<Options> {
    const { clock, config } = this.environment;
    const deadline = new Deadline(clock, options.timeoutMs ?? config.queryTimeoutMs, options.signal);
    await this.runtime.logDecided(deadline);
    return { ...options, timeoutMs: deadline.leftMs };
  }
}
