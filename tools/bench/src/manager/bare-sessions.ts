/**
 * The sessions of two nodes without a protocol: the least that gives an answer only when the other node has the new state. The calls of a turn share
 * a message, and so do its copies. Nothing is numbered, repeated or checked, and there are no deadlines, leases or moves.
 */
import type { Transport } from '@cluster/transport';
import { type Counter, openCounter, stateBytes } from './counter-session.ts';

const callType = 66;
const copyType = 67;

/** Records of one turn, each with the id of a session and a fixed number of bytes. */
class Batch {
  readonly #bytes = Buffer.alloc(256 * 1024);
  readonly #send: (bytes: Uint8Array) => Promise<Uint8Array>;
  #length = 0;
  #waiting: ((answer: Uint8Array, index: number) => void)[] = [];

  constructor(send: (bytes: Uint8Array) => Promise<Uint8Array>) {
    this.#send = send;
  }

  /** Begins a record. @param reply gets the answer to the whole batch. */
  add(id: string, reply: (answer: Uint8Array, index: number) => void): this {
    if (this.#waiting.push(reply) === 1) setImmediate(() => this.#flush());
    this.#bytes[this.#length++] = id.length;
    for (let at = 0; at < id.length; at++) this.#bytes[this.#length++] = id.charCodeAt(at);
    return this;
  }

  write(bytes: Uint8Array): this {
    this.#bytes.set(bytes, this.#length);
    this.#length += bytes.length;
    return this;
  }

  #flush(): void {
    const waiting = this.#waiting;
    const answered = this.#send(this.#bytes.subarray(0, this.#length));
    this.#waiting = [];
    this.#length = 0;
    void answered.then((answer) => waiting.forEach((reply, index) => reply(answer, index)));
  }
}

/** @returns the number of records. */
function eachRecord(
  message: Uint8Array,
  bodyBytes: number,
  take: (id: string, body: Uint8Array, index: number) => void,
): number {
  const bytes = Buffer.from(message.buffer, message.byteOffset, message.length);
  let count = 0;
  for (let at = 0; at < bytes.length; count++) {
    const bodyAt = at + 1 + (bytes[at] as number);
    take(bytes.toString('latin1', at + 1, bodyAt), message.subarray(bodyAt, bodyAt + bodyBytes), count);
    at = bodyAt + bodyBytes;
  }
  return count;
}

export class BareSessions {
  readonly #handlers = new Map<string, Counter>();
  /** State and last answer of the other node's sessions. */
  readonly #copies = new Map<string, Uint8Array>();
  readonly #calling: Batch;
  readonly #copying: Batch;

  constructor(transport: Transport, other: string) {
    this.#calling = new Batch((bytes) => transport.request(other, callType, bytes));
    this.#copying = new Batch((bytes) => transport.request(other, copyType, bytes));
    transport.handle(callType, (message) => this.#answerAll(message));
    transport.handle(copyType, (message) => this.#store(message), { lent: true });
  }

  /** Sessions whose id ends with an even character are served by the caller. */
  call(id: string, request: Uint8Array): Promise<Uint8Array> {
    return new Promise((resolve) => {
      if (id.charCodeAt(id.length - 1) % 2 === 0) this.#run(id, request, (answer) => resolve(answer.slice()));
      else
        this.#calling
          .add(id, (answers, index) =>
            resolve(answers.subarray(index * stateBytes, (index + 1) * stateBytes)),
          )
          .write(request);
    });
  }

  #run(id: string, request: Uint8Array, reply: (answer: Uint8Array) => void): void {
    const handler = this.#handlers.get(id) ?? this.#open(id);
    void handler.handle(request).then((answer) =>
      this.#copying
        .add(id, () => reply(answer))
        .write(handler.save())
        .write(answer),
    );
  }

  #open(id: string): Counter {
    const handler = openCounter(id, null);
    this.#handlers.set(id, handler);
    return handler;
  }

  #answerAll(message: Uint8Array): Promise<Uint8Array> {
    return new Promise((resolve) => {
      let left = eachRecord(message, stateBytes, (id, request, index) =>
        this.#run(id, request, (answer) => {
          answers.set(answer, index * stateBytes);
          if (--left === 0) resolve(answers);
        }),
      );
      const answers = Buffer.allocUnsafe(left * stateBytes);
    });
  }

  #store(message: Uint8Array): undefined {
    eachRecord(message, 2 * stateBytes, (id, memory) => {
      const copy = this.#copies.get(id);
      if (copy === undefined) this.#copies.set(id, new Uint8Array(memory));
      else copy.set(memory);
    });
  }
}
