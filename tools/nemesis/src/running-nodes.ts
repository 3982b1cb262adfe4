/** The nodes of a cluster as processes: the operations that faults need, and aborting pending waits after a failure. */
import { ClusterError } from '@cluster/core';
import type { Child } from '@cluster/programs';

export interface RunningNode<In, Out> {
  readonly process: Child<In, Out>;
  paused: boolean;
}

const lookEveryMs = 10;
const graceMs = 30_000;

export abstract class RunningNodes<In, Out, Node extends RunningNode<In, Out>> {
  protected readonly nodes = new Map<string, Node>();
  readonly #signal: AbortSignal;
  #kills = 0;
  #nodesKilled = 0;
  #died: string | null = null;

  constructor(signal: AbortSignal) {
    this.#signal = signal;
  }

  /** Number of SIGKILL events. */
  get kills(): number {
    return this.#kills;
  }

  /** Number of processes killed: one event may kill several. */
  get nodesKilled(): number {
    return this.#nodesKilled;
  }

  /** Kills them immediately, with no chance to send or write anything; resolves when they have exited. */
  async kill(...nodeIds: readonly string[]): Promise<void> {
    const running = nodeIds.flatMap((nodeId) => {
      const process = this.nodes.get(nodeId)?.process;
      return process?.running === true ? [process] : [];
    });
    if (running.length === 0) return;
    for (const process of running) process.kill('SIGKILL');
    this.countKill(running.length);
    await Promise.all(running.map(({ exited }) => exited));
  }

  pause(nodeId: string): void {
    const node = this.nodes.get(nodeId);
    if (node === undefined) return;
    node.process.kill('SIGSTOP');
    node.paused = true;
  }

  resume(nodeId: string): void {
    const node = this.nodes.get(nodeId);
    if (node === undefined) return;
    node.process.kill('SIGCONT');
    node.paused = false;
  }

  /** Waits, unless a process exits unexpectedly in the meantime. */
  async sleep(ms: number): Promise<void> {
    const end = performance.now() + ms;
    await this.until('time passes', () => performance.now() >= end, ms + graceMs);
  }

  protected countKill(nodes: number): void {
    this.#kills++;
    this.#nodesKilled += nodes;
  }

  /** Aborts all pending waits. */
  protected fail(line: string): void {
    this.#died ??= line;
  }

  /** @param seen describes the actual state, for the error. */
  protected async until(
    what: string,
    ready: () => boolean,
    timeoutMs: number,
    seen: () => string = () => '',
  ): Promise<void> {
    const deadline = performance.now() + timeoutMs;
    for (;;) {
      this.#signal.throwIfAborted();
      if (this.#died !== null) throw failed(this.#died);
      if (ready()) return;
      if (performance.now() > deadline)
        throw failed(`Timed out after ${Math.round(timeoutMs / 1000)} s waiting until ${what}.${seen()}`);
      await new Promise((resolve) => {
        setTimeout(resolve, lookEveryMs);
      });
    }
  }
}

const failed = (message: string): ClusterError =>
  new ClusterError({
    code: 'NEMESIS_CLUSTER_FAILED',
    fault: 'environment',
    message,
    advice: 'The history shows what the clients saw until then.',
  });
