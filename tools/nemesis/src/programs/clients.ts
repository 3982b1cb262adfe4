/**
 * Closed-loop clients: each performs one operation, waits for its outcome, records it, and starts the next.
 *
 * Half of the clients use sessions: they retry requests that got no response, and sometimes resend one before a response could
 * arrive. The others abandon such a request, and their operation counts as unknown. All clients retry after a rejection that claims
 * to have had no effect, so a false claim shows as a write applied twice.
 */
import { setTimeout as sleep } from 'node:timers/promises';
import type { Prng } from '@cluster/core';
import type { Consistency, ReadResult, Request, Session, Write, WriteResult } from '../kv/commands.ts';
import type { Operation, OperationKind, Value } from '../history/operation.ts';
import type { Gateway, Reply } from './gateway.ts';

export interface Journal {
  write(operation: Operation): void;
  /** An unused client number. */
  newClient(): number;
  /** Monotonic nanoseconds. */
  now(): number;
}

export interface Surroundings {
  readonly gateway: Gateway;
  readonly nodeIds: readonly string[];
  readonly journal: Journal;
}

interface Outcome<R> {
  readonly result: R | null;
  /** Without a result: whether it may still have had an effect. */
  readonly maybe: boolean;
}

const pauseMs = 20;
/** One in this many of a session's commands is sent twice; of the increments, every second one. */
const repeatEvery = 8;
const repeatCountEvery = 2;
/** One in this many lease reads goes to a different node than the previous one. */
const moveEvery = 4;
export interface Habits {
  readonly usesSession: boolean;
  /** Of its reads. */
  readonly consistency?: Consistency;
}

export class Client {
  readonly #around: Surroundings;
  readonly #prng: Prng;
  readonly #usesSession: boolean;
  readonly #consistency: Consistency;
  #number: number;
  #node: number;
  #clientId: number | null = null;
  #sequence = 0;

  constructor(around: Surroundings, prng: Prng, { usesSession, consistency = 'linearizable' }: Habits) {
    this.#around = around;
    this.#prng = prng;
    this.#usesSession = usesSession;
    this.#consistency = consistency;
    this.#number = around.journal.newClient();
    this.#node = prng.below(around.nodeIds.length);
  }

  get number(): number {
    return this.#number;
  }

  /** Reads, trying one node after another until one responds. */
  async get(key: string, patienceMs: number): Promise<Value | undefined> {
    const { journal } = this.#around;
    const call = journal.now();
    const result = await this.#read(key, patienceMs);
    const status = result === null ? 'fail' : 'ok';
    this.#record('get', key, { value: result?.value ?? null, expect: null, call, status });
    return result?.value;
  }

  /** A counter's value; null if no node responds. Not recorded in the history. */
  async readCount(key: string, patienceMs: number): Promise<number | null> {
    return (await this.#read(key, patienceMs))?.count ?? null;
  }

  async #read(key: string, patienceMs: number): Promise<ReadResult | null> {
    // A lease matters at a current or former leader, so clients with lease reads switch between nodes.
    if (this.#consistency === 'lease' && this.#prng.below(moveEvery) === 0) this.#node = this.#other();
    const request: Request = { type: 'read', key, consistency: this.#consistency };
    return (await this.#insist<ReadResult>(() => request, true, patienceMs)).result;
  }

  /** True: applied; false: certainly not applied; null: unknown. */
  async write(write: Exclude<Write, { op: 'count' }>, patienceMs: number): Promise<boolean | null> {
    const { journal } = this.#around;
    const call = journal.now();
    const { result, maybe } = await this.#propose(write, patienceMs);
    const value = 'value' in write ? write.value : null;
    const expect = 'expect' in write ? write.expect : null;
    // A failed swap implies a comparison; one that never arrived implies nothing.
    const certain = result !== null || (!maybe && write.op !== 'cas');
    const status = !certain ? 'info' : result?.done === true ? 'ok' : 'fail';
    this.#record(write.op, write.key, { value, expect, call, status });
    return certain ? result?.done === true : null;
  }

  /** Increments; null: the outcome is unknown. Not recorded in the history. */
  async count(key: string, patienceMs: number): Promise<number | false | null> {
    const { result, maybe } = await this.#propose({ op: 'count', key }, patienceMs);
    if (result === null) return maybe ? null : false;
    return result.count ?? null;
  }

  #record(
    op: OperationKind,
    key: string,
    rest: Pick<Operation, 'value' | 'expect' | 'call' | 'status'>,
  ): void {
    const { journal } = this.#around;
    const { value, expect, call, status } = rest;
    const end = status === 'info' ? null : journal.now();
    journal.write({ client: this.#number, op, key, value, expect, call, return: end, status });
    // Its operation may still be in flight, so it must not be treated as finished.
    if (status === 'info') this.#number = journal.newClient();
  }

  async #propose(write: Write, patienceMs: number): Promise<Outcome<WriteResult>> {
    const deadlineMs = performance.now() + patienceMs;
    const session = await this.#session(deadlineMs);
    if (session === undefined) return { result: null, maybe: false };
    const request: Request = { type: 'write', write, session };
    const every = write.op === 'count' ? repeatCountEvery : repeatEvery;
    const twice = session !== null && this.#prng.below(every) === 0;
    // Through another node, which may be faster or much slower; what it answers does not matter.
    if (twice) void this.#around.gateway.ask(this.#around.nodeIds[this.#other()] ?? '', request);
    const left = deadlineMs - performance.now();
    const { result, maybe } = await this.#insist<WriteResult>(() => request, session !== null, left);
    return { result, maybe: maybe || twice };
  }

  /** The session's next command; null without a session; undefined when none could be opened. */
  async #session(deadlineMs: number): Promise<Session | null | undefined> {
    if (!this.#usesSession) return null;
    if (this.#clientId === null) {
      const left = deadlineMs - performance.now();
      // Opening one more than needed does no harm.
      const opened = await this.#insist<{ readonly clientId: number }>(
        () => ({ type: 'openSession' }),
        true,
        left,
      );
      if (opened.result === null) return undefined;
      this.#clientId = opened.result.clientId;
      this.#sequence = 0;
    }
    return { clientId: this.#clientId, sequence: ++this.#sequence };
  }

  #other(): number {
    const { nodeIds } = this.#around;
    return (this.#node + 1 + this.#prng.below(nodeIds.length - 1)) % nodeIds.length;
  }

  /** Retries until there is a response, a definitive failure, or a timeout. */
  async #insist<R>(request: () => Request, mayRepeat: boolean, patienceMs: number): Promise<Outcome<R>> {
    const { gateway, nodeIds } = this.#around;
    const deadlineMs = performance.now() + patienceMs;
    let maybe = false;
    for (;;) {
      const reply: Reply = await gateway.ask(nodeIds[this.#node] ?? '', request());
      if (reply.type === 'answered') return { result: reply.result as R, maybe };
      this.#node = this.#other();
      // A retry is safe within a session; that says nothing about the outcome of the first attempt.
      if (reply.type === 'unknown' || (mayRepeat && reply.sent)) maybe = true;
      if (reply.code === 'RAFT_SESSION_EXPIRED') {
        this.#clientId = null;
        return { result: null, maybe };
      }
      if ((maybe && !mayRepeat) || performance.now() > deadlineMs) return { result: null, maybe };
      await sleep(pauseMs);
    }
  }
}
