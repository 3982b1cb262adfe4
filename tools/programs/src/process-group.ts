/** Programs that work together. If one of them fails, every wait fails. */
import { setTimeout as sleep } from 'node:timers/promises';
import { ClusterError } from '@cluster/core';
import type { Stop } from './child.ts';
import type { Child, Supervisor } from './supervisor.ts';

export interface ProcessGroupOptions {
  readonly processes: Supervisor;
  /** Aborts all waits. */
  readonly signal?: AbortSignal;
  /** Node's flags and the environment of every program. */
  readonly tuning?: { readonly nodeFlags: readonly string[]; readonly env: Readonly<Record<string, string>> };
}

export type Program<In = never> = Child<In | Stop, unknown>;

const pollMs = 10;
const graceMs = 30_000;

export class ProcessGroup {
  readonly #options: ProcessGroupOptions;
  #failure: string | null = null;

  constructor(options: ProcessGroupOptions) {
    this.#options = options;
  }

  /** Starts a bundled program, which reads its configuration with `attachToParent()`. */
  run<In = never>(
    name: string,
    program: string,
    config: object,
    onMessage: (message: never) => void,
    prefix?: readonly string[],
  ): Program<In> {
    const { processes, signal, tuning } = this.#options;
    signal?.throwIfAborted();
    const child = processes.startNode<In | Stop, unknown>(name, [...(tuning?.nodeFlags ?? []), program], {
      prefix,
      env: tuning?.env,
      config,
      onFailure: (description) => (this.#failure ??= description),
    });
    child.onMessage((message) => onMessage(message as never));
    return child;
  }

  /** Asks programs to finish their work, and waits until they have exited with code 0. */
  async finish(programs: readonly (Program | null)[], timeoutMs: number): Promise<void> {
    const running = programs.flatMap((one) => (one?.running === true ? one : []));
    for (const program of running) {
      program.expectExit(0);
      program.send({ kind: 'stop' });
    }
    const what = `${running.map(({ name }) => name).join(', ')} stopped`;
    await this.until(what, () => running.every((one) => !one.running), timeoutMs);
  }

  async sleep(ms: number): Promise<void> {
    const endMs = performance.now() + ms;
    await this.until('time passes', () => performance.now() >= endMs, ms + graceMs);
  }

  /**
   * @param seen describes the actual state, for the error.
   * @throws ClusterError `CHILD_PROCESS_FAILED` after the timeout, or when a program has failed.
   */
  async until(what: string, holds: () => boolean, timeoutMs: number, seen = (): string => ''): Promise<void> {
    for (const dueMs = performance.now() + timeoutMs; ; await sleep(pollMs)) {
      this.#options.signal?.throwIfAborted();
      if (this.#failure !== null) throw failed(this.#failure);
      if (holds()) return;
      if (performance.now() > dueMs)
        throw failed(`Timed out after ${Math.round(timeoutMs / 1000)} s waiting until ${what}.${seen()}`);
    }
  }
}

const failed = (message: string): ClusterError =>
  new ClusterError({
    code: 'CHILD_PROCESS_FAILED',
    fault: 'environment',
    message,
    advice: 'The output before this shows what happened until then.',
  });
