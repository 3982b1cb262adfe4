/** Starts the threads and processes of a database on Node. */
import { type ChildProcess, fork } from 'node:child_process';
import { EventEmitter } from 'node:events';
import { availableParallelism, constants, getPriority, setPriority } from 'node:os';
import { fileURLToPath } from 'node:url';
import { Worker } from 'node:worker_threads';
import { withoutAsyncContext } from '@cluster/core/node/support';
import type { SharedWriterPorts } from '../ports.ts';
import { compileStackMb, threadStackMb } from '../sqlite/depth/limits.ts';
import { enveloped, onEnveloped } from './envelope.ts';
import { startGated } from './gated-threads.ts';
import { inheritedOptions } from './inherited-flags.ts';
import type { Reply, Request, WritersData, ThreadData } from './messages.ts';
import { parentSignals } from './parent-signals.ts';
import { ProcessMemory } from './process-memory.ts';
import type { ThreadPort } from './thread.ts';
import { serve } from './worker/serve.ts';
import { systemWorkerPorts } from './worker/system-worker-ports.ts';

/** @param program null: there is none, and the calls run in this thread. */
export function startThread(program: URL | null, workerData: ThreadData): ThreadPort {
  return program === null ? new SameThread(workerData) : startWorker(program, workerData);
}

export const sharedWriters = (program: URL): SharedWriterPorts => ({
  cores: availableParallelism(),
  dedicatedMax: 4,
  startThread: (data) => startWorker(program, data),
});

/** Its events must not keep the async context of the request that first needed it. */
function startWorker<Sent, Received>(
  program: URL,
  data: ThreadData | WritersData,
): ThreadPort<Sent, Received> {
  const worker = withoutAsyncContext(() => newWorker(program, data));
  return {
    postMessage: (request) => worker.postMessage(enveloped(request)),
    on: (event: string, listener: (given: never) => void) =>
      worker.on(event, event === 'message' ? onEnveloped(listener) : (listener as () => void)),
    ref: () => worker.ref(),
    unref: () => worker.unref(),
  };
}

const newWorker = (program: URL, data: ThreadData | WritersData): Worker =>
  startGated(
    (gate) =>
      new Worker(program, {
        workerData: { ...data, gate },
        resourceLimits: { stackSizeMb: threadStackMb },
        // The descriptors of a snapshot move with their database, so the exit of a shared thread must not close them.
        trackUnmanagedFds: data.purpose !== 'writers',
        ...inheritedOptions(program),
      }),
  );

/** A thread in a process of its own, which can be ended while it is inside a statement. */
export function startProcess(program: URL, data: ThreadData): ThreadPort {
  const { env, execArgv } = inheritedOptions(program);
  return new ProcessPort(() =>
    fork(fileURLToPath(program), [JSON.stringify(data), `${process.pid}`], {
      env,
      // With V8's default, a deep write that never ends would fail its dry run early, and so be admitted.
      execArgv: [...execArgv, `--stack-size=${compileStackMb * 1024}`],
      serialization: 'advanced',
      stdio: ['ignore', 'pipe', 'ignore', 'ipc'],
    }),
  );
}

/**
 * A child process ignores the signals for its parent, but only once it has loaded. One that such a signal ends earlier has served no
 * request yet, and is replaced. A process group of its own would not help, because PM2 and systemd signal every descendant.
 */
class ProcessPort extends EventEmitter implements ThreadPort {
  readonly #fork: () => ChildProcess;
  #child: ChildProcess;
  #memory: ProcessMemory | null = null;
  /** The requests for a replacement. Null once the process has responded or was killed. */
  #unserved: Request[] | null = [];
  #isReferenced = true;

  constructor(forkChild: () => ChildProcess) {
    super();
    this.#fork = forkChild;
    this.#child = this.#start();
  }

  postMessage(request: Request): void {
    this.#unserved?.push(request);
    // A process that has not started, for lack of file descriptors, has no `send`. It emits an error.
    if (this.#child.pid !== undefined)
      this.#child.send(enveloped(this.#memory?.limit(request) ?? request), () => undefined);
  }

  ref(): void {
    this.#isReferenced = true;
    this.#child.ref();
    this.#child.channel?.ref();
  }

  unref(): void {
    this.#isReferenced = false;
    this.#child.unref();
    this.#child.channel?.unref();
  }

  kill(): void {
    this.#unserved = null;
    if (this.#child.pid !== undefined) this.#child.kill('SIGKILL');
  }

  #start(): ChildProcess {
    const child = withoutAsyncContext(this.#fork);
    if (child.pid !== undefined) lowerPriority(child.pid);
    const memory = (this.#memory = new ProcessMemory(child));
    return child
      .on(
        'message',
        onEnveloped((reply) => {
          this.#unserved = null;
          this.emit('message', reply);
        }),
      )
      .on('error', (error) => this.emit('error', error))
      .on('exit', (_code, signal) =>
        memory.afterLastReport((error) => {
          if (error !== null) this.emit('error', error);
          else if (this.#unserved === null || signal === null || !parentSignals.includes(signal))
            this.emit('exit');
          else this.#replace(this.#unserved.splice(0));
        }),
      );
  }

  #replace(requests: readonly Request[]): void {
    try {
      this.#child = this.#start();
    } catch (error) {
      this.emit('error', error);
      return;
    }
    if (!this.#isReferenced) this.unref();
    for (const request of requests) this.postMessage(request);
  }
}

/** Long-running work yields the CPU to short work. That includes its start, which a client can cause again and again. */
function lowerPriority(pid: number): void {
  try {
    setPriority(pid, Math.min(getPriority() + 10, constants.priority.PRIORITY_LOW));
  } catch {
    // It has ended already, or the system does not allow it.
  }
}

/** How long queries in this thread run before the event loop continues. Until then, a query of a higher priority cannot arrive. */
const sliceMs = 10;

class SameThread implements ThreadPort {
  readonly #serve: (request: Request) => Reply;
  readonly #yields: boolean;
  #busyMs = 0;
  #last = Promise.resolve();
  #listener: ((reply: Reply) => void) | null = null;

  constructor(data: ThreadData) {
    this.#serve = serve(data, systemWorkerPorts);
    this.#yields = data.purpose === 'query';
  }

  postMessage(request: Request): void {
    // The caller must not be called back before it has returned.
    this.#last = this.#last.then(() => {
      if (!this.#yields || this.#busyMs < sliceMs) return this.#reply(request);
      this.#busyMs = 0;
      return new Promise((resolve) => setImmediate(resolve)).then(() => this.#reply(request));
    });
  }

  #reply(request: Request): void {
    const startMs = performance.now();
    const reply = this.#serve(request);
    this.#busyMs += performance.now() - startMs;
    this.#listener?.(reply);
  }

  on(event: string, listener: (given: never) => void): void {
    if (event === 'message') this.#listener = listener as (reply: Reply) => void;
  }

  ref(): void {}

  unref(): void {}
}
