/**
 * The writer of a database whose thread can change; see `writer-pool.ts`. To its caller it is a thread of its own: calls run once, one at a
 * time and in order.
 *
 * A thread claims each call in shared memory before it runs it. The main thread revokes an assignment in the same cell, which succeeds only
 * if every claimed call has been answered. So a move never rests on a timeout, and needs no help from the old thread.
 *
 * The old thread closes its connection whenever it gets to it: perhaps after the database was closed, replaced or deleted. SQLite's last
 * connection to a file checkpoints the WAL and deletes it by name, which would bypass the page checksums or hit another file. So the main
 * thread keeps a read-only connection, the *anchor*, until all others are closed. Being read-only, that one changes nothing when it closes.
 */
import { EventEmitter } from 'node:events';
import { describeFailure } from '../files/descriptor-shortage.ts';
import type { DatabaseFile } from '../sqlite/driver.ts';
import type { WorkerPorts } from '../worker-ports.ts';
import {
  type CallReport,
  nextCount,
  type Reply,
  type Request,
  type ThreadData,
  type WriterState,
} from './messages.ts';
import type { WriterThread } from './writer-thread.ts';
import type { ThreadPort } from './thread.ts';

export interface PooledWriterListener {
  /** It has calls that no thread has been sent. */
  onUnsent(): void;
  onFinished(tookMs: number): void;
  /** It has closed or failed, and has no thread any more. */
  onEnded(): void;
}

interface Assigned {
  readonly id: number;
  readonly thread: WriterThread;
  readonly begun: Int32Array<SharedArrayBuffer>;
  isKnownToThread: boolean;
  /** Counted as in `begun`. */
  answered: number;
  /** How many of the unanswered calls the thread has been sent. */
  sent: number;
}

export class PooledWriter extends EventEmitter implements ThreadPort {
  readonly #data: ThreadData;
  readonly #ports: WorkerPorts;
  readonly #listener: PooledWriterListener;
  readonly #calls: Request[] = [];
  #assigned: Assigned | null = null;
  /** Null until the database is open. */
  #state: WriterState | null = null;
  #holdsThread = false;
  #anchor: DatabaseFile | null = null;
  /** Connections that earlier threads have yet to close. */
  #abandoned = 0;
  #hasEnded = false;

  constructor(data: ThreadData, ports: WorkerPorts, listener: PooledWriterListener) {
    super();
    this.#data = data;
    this.#ports = ports;
    this.#listener = listener;
  }

  get hasCalls(): boolean {
    return this.#calls.length > 0;
  }

  /** Those without a reply, in order. */
  get calls(): readonly Request[] {
    return this.#calls;
  }

  /** Whether a transaction is open on its thread, which therefore serves no other database. */
  get holdsThread(): boolean {
    return this.#holdsThread;
  }

  /** Whether its thread has begun a call that is not answered yet, or has its transaction. */
  get isBound(): boolean {
    const assigned = this.#assigned;
    if (assigned === null) return false;
    return this.#holdsThread || Atomics.load(assigned.begun, 0) !== assigned.answered;
  }

  postMessage(request: Request): void {
    this.#calls.push(request);
    this.#listener.onUnsent();
  }

  /** Threads keep the process alive while they have requests. */
  ref(): void {}

  unref(): void {}

  /** @param id is unique within the pool. */
  assign(thread: WriterThread, id: number): void {
    const begun = new Int32Array(new SharedArrayBuffer(4));
    this.#assigned = { id, thread, begun, isKnownToThread: false, answered: 0, sent: 0 };
  }

  /** Takes the database from its thread. The calls that it has not begun count as unsent again. @returns false if it {@link isBound}. */
  revoke(): boolean {
    const assigned = this.#assigned;
    if (assigned === null) return true;
    const { id, thread, begun, answered, isKnownToThread } = assigned;
    if (this.#holdsThread || Atomics.compareExchange(begun, 0, answered, -1) !== answered) return false;
    this.#assigned = null;
    if (!isKnownToThread) return true;
    this.#abandoned++;
    thread.send({ kind: 'abandon', assignmentId: id }, () => {
      this.#abandoned--;
      this.#releaseAnchor();
    });
    return true;
  }

  /** Sends the unsent calls to its thread. @param isAlone see `WritersRequest`. */
  send(isAlone: boolean): void {
    const assigned = this.#assigned;
    if (assigned === null) return;
    for (const request of this.#calls.slice(assigned.sent)) {
      const { id: assignmentId, thread, begun, isKnownToThread } = assigned;
      const assignment = isKnownToThread
        ? null
        : { data: this.#data, begun: begun.buffer, state: this.#state };
      assigned.isKnownToThread = true;
      assigned.sent++;
      thread.send({ kind: 'call', assignmentId, assignment, request, isAlone }, (report) => {
        if (report !== null) this.#receive(assigned, report);
      });
    }
  }

  /** Fails all calls, as the crash of a dedicated thread does. */
  fail(why: string): void {
    this.#end();
    this.emit('error', new Error(why));
  }

  #receive(assigned: Assigned, { reply, state, holdsThread, tookMs }: CallReport): void {
    const { call } = this.#calls.shift() as Request;
    assigned.sent--;
    assigned.answered = nextCount(assigned.answered);
    this.#state = state ?? this.#state;
    this.#holdsThread = holdsThread;
    const delivered = call === 'start' && reply.ok ? this.#openAnchor(reply) : reply;
    if (call === 'close') this.#end();
    else this.#listener.onFinished(tookMs);
    this.emit('message', delivered);
  }

  /** @returns the reply to `start`, or a failure in its place. */
  #openAnchor(reply: Reply): Reply {
    try {
      this.#anchor = this.#ports.connect(this.#data.path, { readOnly: true });
      // The first read takes the shared lock of the file, which a connection keeps in WAL mode. This one does not load the schema.
      this.#anchor.exec('PRAGMA user_version');
      return reply;
    } catch (error) {
      return { id: reply.id, ok: false, error: describeFailure(error) };
    }
  }

  #end(): void {
    this.#hasEnded = true;
    this.#assigned = null;
    this.#calls.length = 0;
    this.#releaseAnchor();
    this.#listener.onEnded();
  }

  #releaseAnchor(): void {
    if (this.#hasEnded && this.#abandoned === 0 && this.#anchor?.isOpen === true) this.#anchor.close();
  }
}
