/**
 * The sessions of two nodes without a protocol. They do what every call needs while nothing fails: a call has a number and a deadline, its request
 * is kept, and it is answered when the other node has the new state and the answer. The calls of a callback share a message, and so do its
 * copies. There are no timers, leases, epochs, moves, repetitions or limits, all sizes are fixed, and no bytes are checked.
 */
import { performance } from 'node:perf_hooks';
import type { Transport } from '@cluster/transport';
import { type Counter, openCounter, stateBytes } from './counter-session.ts';

const callType = 66;
const copyType = 67;
const timeoutMs = 30_000;

type Reply = (answer: Uint8Array) => void;

/** The number of a session's last call, and its state and answer. */
interface Stored {
  number: number;
  readonly memory: Uint8Array;
}

/** Records of one callback, each with the id of a session, the number of a call, and a fixed number of bytes. */
class Batch {
  readonly #bytes = new Uint8Array(256 * 1024);
  readonly #view = new DataView(this.#bytes.buffer);
  readonly #send: (bytes: Uint8Array) => Promise<Uint8Array>;
  #length = 0;
  #waiting: ((answer: Uint8Array, index: number) => void)[] = [];

  constructor(send: (bytes: Uint8Array) => Promise<Uint8Array>) {
    this.#send = send;
  }

  /** @param reply gets the answer to the whole batch. */
  add(
    id: string,
    number: number,
    body: Uint8Array,
    reply: (answer: Uint8Array, index: number) => void,
  ): void {
    // This is faster than to wait for the end of the turn, or for the answer to the last batch.
    if (this.#waiting.push(reply) === 1) void Promise.resolve().then(() => process.nextTick(this.#flush));
    this.#bytes[this.#length++] = id.length;
    for (let at = 0; at < id.length; at++) this.#bytes[this.#length++] = id.charCodeAt(at);
    this.#view.setUint32(this.#length, number);
    this.#bytes.set(body, this.#length + 4);
    this.#length += 4 + body.length;
  }

  readonly #flush = (): void => {
    const waiting = this.#waiting;
    const answered = this.#send(this.#bytes.subarray(0, this.#length));
    this.#waiting = [];
    this.#length = 0;
    void answered.then((answer) => waiting.forEach((reply, index) => reply(answer, index)));
  };
}

/** @returns the number of records. */
function eachRecord(
  message: Uint8Array,
  bodyBytes: number,
  take: (id: string, number: number, body: Uint8Array, index: number) => void,
): number {
  const bytes = Buffer.from(message.buffer, message.byteOffset, message.length);
  let count = 0;
  for (let at = 0; at < bytes.length; count++) {
    const numberAt = at + 1 + (bytes[at] as number);
    const id = bytes.toString('latin1', at + 1, numberAt);
    at = numberAt + 4 + bodyBytes;
    take(id, bytes.readUInt32BE(numberAt), message.subarray(numberAt + 4, at), count);
  }
  return count;
}

/** A hash says which node serves a session. If the nodes took turns, all clients would stay in step, and need fewer messages. */
function isAtCaller(id: string): boolean {
  let hash = 0;
  for (let at = 0; at < id.length; at++) hash = Math.imul(hash ^ id.charCodeAt(at), 0x9e3779b1);
  return hash < 0;
}

export class BareSessions {
  readonly #own = new Map<string, Stored & { readonly handler: Counter }>();
  readonly #copies = new Map<string, Stored>();
  /** What is needed to repeat a call or to end it. Each is used again. */
  readonly #free: { dueMs: number; readonly body: Uint8Array }[] = [];
  readonly #calling: Batch;
  readonly #copying: Batch;
  #calls = 0;

  constructor(transport: Transport, other: string) {
    this.#calling = new Batch((bytes) => transport.request(other, callType, bytes));
    this.#copying = new Batch((bytes) => transport.request(other, copyType, bytes));
    transport.handle(callType, (message) => this.#answerAll(message));
    transport.handle(copyType, (message) => this.#store(message), { lent: true });
  }

  call(id: string, request: Uint8Array): Promise<Uint8Array> {
    return new Promise((resolve) => {
      const number = ++this.#calls;
      const call = this.#free.pop() ?? { dueMs: 0, body: new Uint8Array(stateBytes) };
      call.dueMs = performance.now() + timeoutMs;
      call.body.set(request);
      const end: Reply = (answer) => {
        this.#free.push(call);
        resolve(answer);
      };
      if (isAtCaller(id)) this.#run(id, number, call.body, (answer) => end(answer.slice()));
      else
        this.#calling.add(id, number, call.body, (answers, index) =>
          end(answers.subarray(index * stateBytes, (index + 1) * stateBytes)),
        );
    });
  }

  #run(id: string, number: number, request: Uint8Array, reply: Reply): void {
    let session = this.#own.get(id);
    if (session === undefined) {
      session = { number: 0, memory: new Uint8Array(2 * stateBytes), handler: openCounter(id, null) };
      this.#own.set(id, session);
    }
    if (number <= session.number) throw new Error('A call of a session has come twice.');
    session.number = number;
    const { handler, memory } = session;
    void handler.handle(request).then((answer) => {
      memory.set(handler.save());
      memory.set(answer, stateBytes);
      return this.#copying.add(id, number, memory, () => reply(answer));
    });
  }

  #answerAll(message: Uint8Array): Promise<Uint8Array> {
    return new Promise((resolve) => {
      let left = eachRecord(message, stateBytes, (id, number, request, index) =>
        this.#run(id, number, request, (answer) => {
          answers.set(answer, index * stateBytes);
          if (--left === 0) resolve(answers);
        }),
      );
      const answers = Buffer.allocUnsafe(left * stateBytes);
    });
  }

  #store(message: Uint8Array): undefined {
    eachRecord(message, 2 * stateBytes, (id, number, memory) => {
      const copy = this.#copies.get(id);
      if (copy === undefined) return void this.#copies.set(id, { number, memory: new Uint8Array(memory) });
      copy.number = number;
      copy.memory.set(memory);
    });
  }
}
