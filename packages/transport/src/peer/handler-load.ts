/**
 * Limits the concurrent handlers for one peer's messages and streams. The counts are kept when a session ends, and even when the
 * peer is forgotten. Otherwise a peer could get more than its share of handlers by ending its session, or by leaving and coming
 * back.
 */
import type { TransportConfig } from '../config.ts';
import { messageOverheadBytes } from './flow-control.ts';

export type HandlerLimits = Pick<
  TransportConfig,
  'inboundCallsMax' | 'messageBytesMax' | 'streamWindowBytes' | 'sessionWindowBytes'
>;

export class HandlerLoad {
  readonly #requestsMax: number;
  readonly #bytesMax: number;
  /** How many requests are being handled, including cancelled ones and those of earlier sessions. */
  #requests = 0;
  /** What flow control has charged for these requests, and for one-way messages that are being handled. */
  #bytes = 0;
  /** Closed streams that have unread bytes or a running handler, with the number of unread bytes. */
  readonly streams = new Map<object, number>();
  streamBytes = 0;

  constructor({ inboundCallsMax, messageBytesMax, streamWindowBytes, sessionWindowBytes }: HandlerLimits) {
    this.#requestsMax = inboundCallsMax;
    // As much as one session may send: Critical messages, and all others. A message of any size is allowed while
    // nothing else is being handled.
    const largest = messageOverheadBytes + messageBytesMax;
    this.#bytesMax = Math.max(streamWindowBytes, largest) + Math.max(sessionWindowBytes, largest);
  }

  get isIdle(): boolean {
    return this.#bytes === 0 && this.streams.size === 0;
  }

  accepts(cost: number, isRequest: boolean): boolean {
    return this.#bytes + cost <= this.#bytesMax && (!isRequest || this.#requests < this.#requestsMax);
  }

  begin(cost: number, isRequest: boolean): void {
    this.#bytes += cost;
    if (isRequest) this.#requests++;
  }

  end(cost: number, isRequest: boolean): void {
    this.#bytes -= cost;
    if (isRequest) this.#requests--;
  }

  /** Counts a closed stream. */
  addStream(stream: object, unreadBytes: number): void {
    this.streams.set(stream, unreadBytes);
    this.streamBytes += unreadBytes;
  }

  removeStream(stream: object): void {
    this.streamBytes -= this.streams.get(stream) ?? 0;
    this.streams.delete(stream);
  }
}

/** The load of peers that were forgotten while their handlers were running. */
export class FormerLoads {
  readonly #limits: HandlerLimits;
  readonly #byPeer = new Map<string, HandlerLoad>();

  constructor(limits: HandlerLimits) {
    this.#limits = limits;
  }

  /** The load of a peer that becomes known again, or a new one. */
  take(peer: string): HandlerLoad {
    const load = this.#byPeer.get(peer) ?? new HandlerLoad(this.#limits);
    this.#byPeer.delete(peer);
    return load;
  }

  /** Stores the load of a peer that is forgotten. */
  store(peer: string, load: HandlerLoad): void {
    for (const [known, { isIdle }] of this.#byPeer) if (isIdle) this.#byPeer.delete(known);
    if (!load.isIdle) this.#byPeer.set(peer, load);
  }
}
