/** The main thread's view of a writer thread that several databases share. */
import type { Clock } from '@cluster/core';
import { describeFailure } from '../files/descriptor-shortage.ts';
import type { SharedWriterPorts } from '../ports.ts';
import { blockedAfterMs, type WritersReply, type WritersRequest } from './messages.ts';
import type { ThreadPort } from './thread.ts';

export interface WriterThreadListener {
  /** It has loaded its modules. */
  onReady(): void;
  /** It has exited, and every reply that it has sent was delivered. */
  onExit(why: string): void;
}

/** Called with the reply. Null also if the thread has exited first. */
type OnReply = (reply: WritersReply) => void;

export class WriterThread {
  readonly #port: ThreadPort<WritersRequest, WritersReply>;
  readonly #clock: Clock;
  readonly #finished: Int32Array;
  readonly #pending: OnReply[] = [];
  #replies = 0;
  /** When the oldest pending request got its turn. */
  #turnMs = 0;
  #state: 'starting' | 'ready' | 'exited' = 'starting';
  #wasReady = false;

  /** @throws Error if the system has no thread left */
  constructor(ports: SharedWriterPorts, clock: Clock, listener: WriterThreadListener) {
    const finished = new SharedArrayBuffer(4);
    let why = 'its worker thread has exited';
    this.#clock = clock;
    this.#finished = new Int32Array(finished);
    this.#port = ports.startThread({ purpose: 'writers', finished });
    this.#port.on('message', (reply) => this.#receive(reply));
    // Replies may still arrive after an error, but not after the exit.
    this.#port.on('error', (error) => (why = describeFailure(error)));
    this.#port.on('exit', () => {
      this.#state = 'exited';
      listener.onExit(why);
      for (const onReply of this.#pending.splice(0)) onReply(null);
    });
    this.send({ kind: 'ping' }, () => {
      if (this.#state === 'exited') return;
      this.#state = 'ready';
      this.#wasReady = true;
      listener.onReady();
    });
  }

  get isReady(): boolean {
    return this.#state === 'ready';
  }

  get wasReady(): boolean {
    return this.#wasReady;
  }

  get pending(): number {
    return this.#pending.length;
  }

  /** The count in shared memory tells a thread that is stuck from replies that a busy main thread has not read yet. */
  get isBlocked(): boolean {
    return (
      this.#pending.length > 0 &&
      this.#clock.nowMs() - this.#turnMs >= blockedAfterMs &&
      Atomics.load(this.#finished, 0) === this.#replies
    );
  }

  /** The thread keeps the process alive only while it has requests. */
  send(request: WritersRequest, onReply: OnReply = () => undefined): void {
    if (this.#state === 'exited') return onReply(null);
    this.#port.postMessage(request);
    if (this.#pending.push(onReply) > 1) return;
    this.#turnMs = this.#clock.nowMs();
    this.#port.ref();
  }

  #receive(reply: WritersReply): void {
    const onReply = this.#pending.shift();
    this.#replies = (this.#replies + 1) | 0;
    this.#turnMs = this.#clock.nowMs();
    if (this.#pending.length === 0) this.#port.unref();
    onReply?.(reply);
  }
}
