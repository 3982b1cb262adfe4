/** Runs a program with a timeout, and ends every process that it has started. */
import { execFile, spawn } from 'node:child_process';
import { once } from 'node:events';
import { closeSync, openSync, readFileSync } from 'node:fs';
import { setTimeout as sleep } from 'node:timers/promises';
import { promisify } from 'node:util';

export interface RunOptions {
  /** Added to the environment of this process. */
  readonly env: Readonly<Record<string, string>>;
  /** The file that receives the output. */
  readonly log: string;
  readonly timeoutMs: number;
  readonly signal: AbortSignal;
}

export interface Exit {
  /** Null if the program was stopped. */
  readonly code: number | null;
  /** Excludes what the program printed while it was being stopped, such as errors about its killed children. */
  readonly output: string;
}

/** The time between SIGTERM and SIGKILL, in which a program removes its directories and network namespaces. */
export const graceMs = 3000;
const pollMs = 2000;

/**
 * The descendants of a process, including those whose parent has exited since a poll saw them. A process group would not do, because some
 * tests start groups of their own.
 */
class ProcessTree {
  /** Start times by pid, so that a reused pid is never signalled. */
  readonly #known = new Map<number, string>();
  readonly #root: number | undefined;

  constructor(root: number | undefined) {
    this.#root = root;
  }

  /** @returns the pids of the live processes. */
  async poll(): Promise<number[]> {
    const columns = ['pid=', 'ppid=', 'state=', 'lstart='].flatMap((column) => ['-o', column]);
    const { stdout } = await promisify(execFile)('ps', ['-A', ...columns], { maxBuffer: Infinity });
    const all = [...stdout.matchAll(/^ *(\d+) +(\d+) +[^Z ]+ +(.+)$/gm)].map(
      ([, pid, parent, start = '']) => ({
        pid: Number(pid),
        parent: Number(parent),
        start,
      }),
    );
    const live = new Set(
      all.filter(
        ({ pid, parent, start }) =>
          this.#known.get(pid) === start || (pid === this.#root && parent === process.pid),
      ),
    );
    for (const { pid, start } of live) {
      this.#known.set(pid, start);
      for (const other of all) if (other.parent === pid) live.add(other);
    }
    return [...live].map(({ pid }) => pid);
  }

  async end(): Promise<void> {
    const dueMs = performance.now() + graceMs;
    let live = await this.poll();
    signalAll(live, 'SIGTERM');
    while (live.length > 0) {
      const lateMs = performance.now() - dueMs;
      if (lateMs >= 0) signalAll(live, 'SIGKILL');
      // A process in uninterruptible sleep must not hold up the run.
      if (lateMs >= graceMs) return;
      await sleep(200);
      live = await this.poll();
    }
  }
}

function signalAll(pids: readonly number[], signal: NodeJS.Signals): void {
  for (const pid of pids) {
    try {
      process.kill(pid, signal);
    } catch {
      // It has exited since the poll.
    }
  }
}

export async function runProcessTree(
  [program = '', ...args]: readonly string[],
  { env, log, timeoutMs, signal }: RunOptions,
): Promise<Exit> {
  const dueMs = performance.now() + timeoutMs;
  // Not a pipe, which an orphan would keep open.
  const file = openSync(log, 'w');
  const child = spawn(program, args, { env: { ...process.env, ...env }, stdio: ['ignore', file, file] });
  closeSync(file);
  // Termination by a signal is a failure too.
  const exited = once(child, 'exit').then(() => child.exitCode ?? 1);
  const tree = new ProcessTree(child.pid);
  try {
    let code: number | null = null;
    while (code === null && !signal.aborted && performance.now() < dueMs) {
      const waitMs = Math.max(1, Math.min(pollMs, dueMs - performance.now()));
      code = await Promise.race([exited, sleep(waitMs, null, { ref: false })]);
      // Ctrl-C also ends `ps`. A lasting error is thrown by `end()`.
      await tree.poll().catch(() => undefined);
    }
    const output = readFileSync(log, 'utf8');
    code ??= child.exitCode;
    await tree.end();
    return { code: signal.aborted ? null : code, output };
  } finally {
    child.kill('SIGKILL');
  }
}
