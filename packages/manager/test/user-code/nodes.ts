/** Simulated nodes that run user code, and the ways in which that code misbehaves. */
import type { ClusterError } from '@cluster/core';
import type { ManagerConfigInput } from '../../src/index.ts';
import type { SimulatedOptions } from '../../src/simulated.ts';
import { type Manager, SimulatedCluster } from '../simulated-cluster.ts';

export const mebibyte = 1024 * 1024;
/** More than a message can hold. */
export const tooManyBytes = 17 * mebibyte;

export const fail = (): never => {
  throw new Error('store is down');
};

export const hang = (): Promise<never> => new Promise(() => undefined);

/** A view of `plain` in which the current members of `overrides()` take precedence. */
export const overridable = <T extends object>(plain: T, overrides: () => Partial<T>): T =>
  new Proxy(plain, {
    get: (_plain, key): unknown => {
      const member = (): unknown => Reflect.get(overrides(), key) ?? Reflect.get(plain, key);
      const value = member();
      if (typeof value !== 'function') return value;
      const call = (...args: unknown[]): unknown => Reflect.apply(member() as () => unknown, plain, args);
      return Object.defineProperty(call, 'length', { value: value.length });
    },
  });

/** Voters without a database, unless the options give them one. */
export class Nodes extends SimulatedCluster {
  readonly names: readonly string[];
  /** Every log line, as `node: message fields`. */
  readonly lines: string[] = [];

  constructor(names: readonly string[], createOptions: (name: string) => SimulatedOptions = () => ({})) {
    super(...names);
    this.names = names;
    this.hasDatabase = false;
    this.createOptions = createOptions;
    this.onLog = (name, message, fields) => this.lines.push(`${name}: ${message} ${JSON.stringify(fields)}`);
  }

  get a(): Manager {
    return this.at('a');
  }

  get log(): string {
    return this.lines.join('\n');
  }

  async ready(config: ManagerConfigInput = {}): Promise<this> {
    await this.startAll(this.names, { voters: [...this.names], ...config });
    await this.untilReady(...this.names);
    await this.world.settle(this.a.barrier());
    return this;
  }

  /** The error of a call that must fail. */
  errorOf(call: Promise<unknown>): Promise<ClusterError> {
    const succeeded = (): never => {
      throw new Error('the call has succeeded');
    };
    return this.world.settle(call.then(succeeded, (error: ClusterError) => error));
  }

  /** Runs the work after a delay in virtual time. */
  async after<T>(delayMs: number, work: () => T): Promise<Awaited<T>> {
    await this.world.wait(delayMs);
    return await work();
  }

  /** Whether the promise is still pending after this time. */
  async isPending(promise: Promise<unknown>, durationMs: number): Promise<boolean> {
    let isPending = true;
    const settled = (): void => void (isPending = false);
    promise.then(settled, settled);
    await this.world.pass(durationMs);
    return isPending;
  }
}
