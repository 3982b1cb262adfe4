/** Starts the threads and processes of a database on Node. */
import { fork } from 'node:child_process';
import { constants, getPriority, setPriority } from 'node:os';
import { fileURLToPath } from 'node:url';
import { Worker } from 'node:worker_threads';
import { startGated } from './gated-threads.ts';
import { inheritedOptions } from './inherited-flags.ts';
import type { Reply, Request, ThreadData } from './messages.ts';
import type { ThreadPort } from './thread.ts';
import { serve } from './worker/serve.ts';
import { systemWorkerPorts } from './worker/system-worker-ports.ts';

/** @param program null: there is none, and the calls run in this thread. */
export function startThread(program: URL | null, workerData: ThreadData): ThreadPort {
  return program === null
    ? new SameThread(workerData)
    : startGated(
        (gate) => new Worker(program, { workerData: { ...workerData, gate }, ...inheritedOptions(program) }),
      );
}

/** A thread in a process of its own, which can be ended while it is inside a statement. */
export function startProcess(program: URL, data: ThreadData): ThreadPort {
  const child = fork(fileURLToPath(program), [JSON.stringify(data), `${process.pid}`], {
    ...inheritedOptions(program),
    serialization: 'advanced',
    stdio: ['ignore', 'ignore', 'ignore', 'ipc'],
  });
  if (child.pid !== undefined) lowerPriority(child.pid);
  return {
    // A process that has not started, for lack of file descriptors, has no `send`. It emits an error.
    postMessage: (request) => void (child.pid === undefined || child.send(request, () => undefined)),
    on: (event: string, listener: (given: never) => void) => child.on(event, listener as () => void),
    ref: () => {
      child.ref();
      child.channel?.ref();
    },
    unref: () => {
      child.unref();
      child.channel?.unref();
    },
    kill: () => void (child.pid === undefined || child.kill('SIGKILL')),
  };
}

/** Long-running work yields the CPU to short work. That includes its start, which a client can cause again and again. */
function lowerPriority(pid: number): void {
  try {
    setPriority(pid, Math.min(getPriority() + 10, constants.priority.PRIORITY_LOW));
  } catch {
    // It has ended already, or the system does not allow it.
  }
}

class SameThread implements ThreadPort {
  readonly #serve: (request: Request) => Reply;
  #last = Promise.resolve();
  #listener: ((reply: Reply) => void) | null = null;

  constructor(data: ThreadData) {
    this.#serve = serve(data, systemWorkerPorts);
  }

  postMessage(request: Request): void {
    // The caller must not be called back before it has returned.
    this.#last = this.#last.then(() => this.#reply(request));
  }

  #reply(request: Request): void {
    const reply = this.#serve(request);
    this.#listener?.(reply);
  }

  on(event: string, listener: (given: never) => void): void {
    if (event === 'message') this.#listener = listener as (reply: Reply) => void;
  }

  ref(): void {}

  unref(): void {}
}
