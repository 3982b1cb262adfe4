/**
 * Serves the `queries` message. A response has the calls that have finished, so that a slow call does not delay the others of its batch.
 * The node keeps the rest running, until the sender collects their outcomes.
 */
import type { Clock, ClusterError, TimerHandle } from '@cluster/core';
import { failureOf, onAbort, Shares, Ticket } from '@cluster/core/support';
import { asClusterError, managerError, resultUndeliverable } from '../../base/errors.ts';
import type { LoadReport } from '../../base/types.ts';
import { handleControl } from '../../network/messaging/control.ts';
import { controlMessages } from '../../network/messaging/control-messages.ts';
import type { InFlightCalls } from '../../network/messaging/in-flight-calls.ts';
import type { MessengerComponent, PeerContext } from '../../network/messaging/ports.ts';
import {
  type CallOutcome,
  decodeStep,
  encodeResponse,
  type Finished,
  outcomeSize,
  type QueryRequest,
} from '../../network/messaging/query-request.ts';
import type { RequestServer, ServedCalls } from './ports.ts';

/** How long a finished call waits for the others. Collecting them costs a round trip. */
const lingerMs = 2;
/** A response ends before it exceeds this size, or half of a message, unless it has only one outcome. */
const responseBytesMax = 1024 * 1024;
/** How long a sender has to ask for the next response. */
const collectTimeoutMs = 10_000;
/** For the batches that have had a response. The transport limits only the requests that have not. */
const heldBytesMax = 256 * 1024 * 1024;
/** What a call counts beside its statement and its result. */
const callBytes = 1024;

export interface ServedBatchesOptions {
  readonly clock: Clock;
  readonly nodeId: string;
  readonly messenger: Pick<MessengerComponent, 'handle' | 'messageBytesMax'>;
  readonly inFlight: Pick<InFlightCalls, 'begin'>;
  readonly server: RequestServer;
}

const refuse = (error: ClusterError): Uint8Array => encodeResponse({ refusal: failureOf(error) });

export class ServedBatches {
  readonly #options: ServedBatchesOptions;
  /** The batches with several calls, by ID and sender. */
  readonly #batches = new Map<string, ServedBatch>();
  readonly #held = new Shares(heldBytesMax);

  constructor(options: ServedBatchesOptions) {
    this.#options = options;
    handleControl(options.messenger, controlMessages.queries, (bytes, peer) => this.#receive(bytes, peer));
  }

  stop(): void {
    for (const batch of this.#batches.values()) batch.stopHolding();
  }

  #receive(bytes: Uint8Array, peer: PeerContext): Uint8Array | Promise<Uint8Array> {
    const message = decodeStep(bytes);
    if (message.step === 'start') return this.#start(message.id, message.request, bytes.length, peer);
    const batch = this.#batches.get(keyOf(message.id, peer));
    if (message.step === 'cancel') {
      batch?.cancel(message.positions);
      return new Uint8Array(0);
    }
    if (batch?.isAwaited === false) return batch.next(peer);
    const problem = `${this.#options.nodeId} no longer has the results of the queries.`;
    return refuse(managerError('MANAGER_PEER_LOST', problem));
  }

  #start(
    id: number,
    request: QueryRequest,
    bytes: number,
    peer: PeerContext,
  ): Uint8Array | Promise<Uint8Array> {
    const { inFlight, server } = this.#options;
    const key = request.calls.length > 1 ? keyOf(id, peer) : null;
    const refusal =
      server.refusalOf(request, peer) ?? (key === null ? null : this.#refusalOfBatch(key, peer));
    if (refusal !== null) return refuse(refusal);
    const ended = inFlight.begin();
    const batch = new ServedBatch(this.#options, request, peer, {
      requestBytes: bytes + callBytes * request.calls.length,
      hold: (amount) => this.#held.add(peer.from, amount),
      onEnd: () => {
        if (key !== null) this.#batches.delete(key);
        ended();
      },
    });
    if (key !== null) this.#batches.set(key, batch);
    const response = batch.next(peer);
    server.serve(request, peer, batch);
    return response;
  }

  #refusalOfBatch(key: string, { from }: PeerContext): ClusterError | null {
    if (this.#batches.has(key))
      return managerError('MANAGER_OVERLOADED', `${from} already has a batch of queries with this ID.`);
    if (this.#held.total === 0 || this.#held.fits(from)) return null;
    return managerError(
      'MANAGER_OVERLOADED',
      `${from} has reached its fair share of ${this.#held.of(from)} bytes of unfinished batches on this node.`,
    );
  }
}

const keyOf = (id: number, { from, role }: PeerContext): string => `${id} ${role} ${from}`;

interface Accounting {
  readonly requestBytes: number;
  /** Adds to the sender's share, or releases a negative amount. */
  readonly hold: (bytes: number) => void;
  readonly onEnd: () => void;
}

class ServedBatch implements ServedCalls {
  readonly tickets: readonly Ticket[];
  waitedMs = 0;
  load: LoadReport | null | undefined;
  readonly #options: ServedBatchesOptions;
  readonly #accounting: Accounting;
  readonly #isWrite: boolean;
  readonly #isDefault: boolean;
  readonly #messageBytesMax: number;
  readonly #responseBytesMax: number;
  readonly #startMs: number;
  readonly #isRunning: boolean[];
  #running: number;
  /** The outcomes that have not been sent. */
  #finished: (Finished & { readonly bytes: number })[] = [];
  #finishedBytes = 0;
  #heldBytes = 0;
  /** Set while a request of the sender waits. */
  #respond: ((response: Uint8Array) => void) | null = null;
  /** Ends the linger, or the wait for the sender's next request. */
  #timer: TimerHandle | null = null;
  /** Whether the sender wants no more outcomes. */
  #isAbandoned = false;
  #mayHold = true;

  constructor(
    options: ServedBatchesOptions,
    request: QueryRequest,
    peer: PeerContext,
    accounting: Accounting,
  ) {
    const { clock, server } = options;
    const caller = server.callerOf(request, peer);
    this.#options = options;
    this.#accounting = accounting;
    this.#isWrite = request.kind === 'write';
    // A client sends its writes to the leader, whatever the load there.
    if (this.#isWrite && peer.role === 'client') this.load = null;
    this.#isDefault = server.isDefault(request, peer);
    this.#messageBytesMax = options.messenger.messageBytesMax?.(peer.from) ?? Infinity;
    this.#responseBytesMax = Math.min(responseBytesMax, this.#messageBytesMax / 2);
    this.#startMs = clock.nowMs();
    this.tickets = request.calls.map(() => new Ticket(clock, peer.priority, undefined, caller));
    this.#isRunning = request.calls.map(() => true);
    this.#running = request.calls.length;
  }

  get isAwaited(): boolean {
    return this.#respond !== null || this.#isAbandoned;
  }

  /** Resolves to the next response. */
  next(peer: PeerContext): Promise<Uint8Array> {
    return new Promise((resolve) => {
      const { request } = peer;
      const abandon = (): void => {
        if (this.#respond === respond) this.#abandon();
      };
      let stopListening: (() => void) | undefined;
      const respond = (response: Uint8Array): void => {
        stopListening?.();
        resolve(response);
      };
      this.#respond = respond;
      this.#stopTimer();
      if (!request) stopListening = onAbort(peer.signal, abandon);
      else if (request.live) request.onCancel = abandon;
      else abandon();
      if (this.#finished.length > 0) this.#send();
    });
  }

  finish(at: number, outcome: CallOutcome): void {
    if (this.#isRunning[at] !== true) return;
    this.#isRunning[at] = false;
    this.#running--;
    if (this.#isAbandoned) return this.#endIfIdle();
    const bytes = this.tickets.length > 1 ? outcomeSize(outcome) : 0;
    this.#finished.push({ at, outcome, bytes });
    this.#finishedBytes += bytes;
    if (this.#respond === null) this.#account();
    else if (this.#running === 0 || this.#finishedBytes >= this.#responseBytesMax) this.#send();
    else this.#timer ??= this.#options.clock.setTimer(lingerMs, () => this.#send());
  }

  /** @param positions none: the sender has cancelled the request, and collects nothing more. */
  cancel(positions: readonly number[]): void {
    if (positions.length === 0) return this.#abandon();
    for (const at of positions) if (this.#isRunning[at] === true) this.tickets[at]?.abort();
  }

  /** For a node that stops: no timer may outlast it. */
  stopHolding(): void {
    this.#mayHold = false;
    if (this.#respond === null) this.#abandon();
  }

  #send(): void {
    const respond = this.#respond;
    if (respond === null) return;
    this.#respond = null;
    this.#stopTimer();
    let [count, bytes] = [0, 0];
    for (const one of this.#finished) {
      if (count > 0 && bytes + one.bytes > this.#responseBytesMax) break;
      bytes += one.bytes;
      count++;
    }
    this.#finishedBytes -= bytes;
    respond(this.#encode(this.#finished.splice(0, count)));
    if (this.#running === 0 && this.#finished.length === 0) return this.#end();
    if (!this.#mayHold) return this.#abandon();
    this.#account();
    this.#timer = this.#options.clock.setTimer(collectTimeoutMs, () => this.#abandon());
  }

  #encode(finished: readonly Finished[]): Uint8Array {
    const { clock, nodeId, server } = this.#options;
    const { load = server.load(), waitedMs } = this;
    const tookMs = Math.max(0, clock.nowMs() - this.#startMs - waitedMs);
    const encode = (some: readonly Finished[]): Uint8Array =>
      encodeResponse({ nodeId, isDefault: this.#isDefault, load, waitedMs, tookMs, finished: some });
    // The transport would fail the whole request, and so the calls that have not finished.
    const encodeToFit = (some: readonly Finished[]): Uint8Array => {
      const bytes = encode(some);
      if (bytes.length <= this.#messageBytesMax) return bytes;
      throw managerError(
        'MANAGER_MESSAGE_INVALID',
        `The result cannot be sent: its ${bytes.length} bytes exceed the messageBytesMax of ${this.#messageBytesMax}.`,
      );
    };
    // A result that cannot be sent would be the same on every node, so it becomes the final error of its call.
    const orFailure = (one: Finished): Finished => {
      try {
        encodeToFit([one]);
        return one;
      } catch (error) {
        const cause = asClusterError(error);
        const failure = failureOf(this.#isWrite ? resultUndeliverable(cause) : cause);
        return { at: one.at, outcome: { failure, nodeId, index: null } };
      }
    };
    try {
      return encodeToFit(finished);
    } catch {
      return encode(finished.map(orFailure));
    }
  }

  #abandon(): void {
    if (this.#isAbandoned) return;
    this.#isAbandoned = true;
    this.#stopTimer();
    this.#finished = [];
    this.#finishedBytes = 0;
    if (this.#running === 0) return this.#endIfIdle();
    for (const [at, ticket] of this.tickets.entries()) if (this.#isRunning[at] === true) ticket.abort();
  }

  /** An abandoned request counts against the transport's limits until its calls have ended. */
  #endIfIdle(): void {
    if (this.#running > 0) return;
    this.#respond?.(refuse(managerError('MANAGER_PEER_LOST', 'The queries were cancelled.')));
    this.#respond = null;
    this.#end();
  }

  #end(): void {
    if (this.#heldBytes > 0) this.#accounting.hold(-this.#heldBytes);
    this.#heldBytes = 0;
    this.#accounting.onEnd();
  }

  #account(): void {
    const bytes = this.#accounting.requestBytes + this.#finishedBytes;
    this.#accounting.hold(bytes - this.#heldBytes);
    this.#heldBytes = bytes;
  }

  #stopTimer(): void {
    this.#timer?.cancel();
    this.#timer = null;
  }
}
