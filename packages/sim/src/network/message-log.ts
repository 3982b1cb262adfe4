/**
 * Records each message that the network was given, and what became of it. The trace has these records, and a person can
 * drop, duplicate or delay a message by its number. Worlds without a trace have no such log.
 */
import type { TraceMessage, Tracer, Typed } from '@cluster/core';
import { type MessageFate, networkCore, unreachable } from '@cluster/core/support';
import type { Host } from '../host.ts';
import type { Diversion } from './diversion.ts';

/** One in-flight copy of a message. */
export interface Flight {
  readonly id: number;
  readonly from: Host;
  readonly to: Host;
  readonly arrivesAtMs: number;
  /** Stops its delivery. */
  readonly cancel: () => void;
  /** Makes it arrive after this time. If it was not cancelled, a second copy arrives then. */
  readonly arriveIn: (delayMs: number) => void;
}

/** A stream segment in flight. */
export interface SegmentFlight extends Pick<Flight, 'id' | 'from' | 'to'> {
  arrivesAtMs: number;
  /** Makes it arrive at another time, in its order. */
  readonly moveTo: (atMs: number) => void;
}

/** The delay after which a stream retransmits a lost segment. */
export const retransmitMs = 200;

export class MessageLog {
  readonly #tracer: Tracer;
  readonly #nowMs: () => number;
  readonly #flights = new Set<Flight | SegmentFlight>();
  #count = 0;

  constructor(tracer: Tracer, nowMs: () => number) {
    this.#tracer = tracer;
    this.#nowMs = nowMs;
  }

  /** How many messages have been sent. */
  get count(): number {
    return this.#count;
  }

  get flights(): Iterable<Flight | SegmentFlight> {
    return this.#flights;
  }

  /** Records a new message. @returns its number, from 1. */
  sent(from: Host, to: string, via: TraceMessage['via'], bytes: number, about = this.#about()): number {
    const id = ++this.#count;
    const { latest: seq, cause } = this.#tracer;
    const what = { id, to, via, bytes, ...(about === '' ? {} : { about }) };
    this.#tracer.carry({
      kind: 'message',
      seq,
      t: this.#nowMs(),
      node: from.name,
      core: networkCore,
      cause,
      ...what,
    });
    return id;
  }

  ended(message: number, to: string, fate: MessageFate, why?: string): void {
    this.#tracer.carry({
      kind: 'fate',
      seq: this.#tracer.latest,
      t: this.#nowMs(),
      node: to,
      core: networkCore,
      message,
      fate,
      ...(why === undefined ? {} : { why }),
    });
  }

  /** Passes a message to its process. Steps that follow from this have its number in the trace. */
  deliver(message: number, to: Host, receive: () => void): void {
    this.ended(message, to.name, 'delivered');
    this.#tracer.within(this.#tracer.cause, receive, message);
  }

  addFlight(flight: Flight | SegmentFlight): void {
    this.#flights.add(flight);
  }

  removeFlight(flight: Flight | SegmentFlight): void {
    this.#flights.delete(flight);
  }

  divert(message: number, how: Diversion): void {
    const copies = [...this.#flights].filter(({ id }) => id === message);
    const [flight] = copies;
    if (flight === undefined || copies.length > 1) return;
    if ('moveTo' in flight) return this.#divertSegment(flight, how);
    if (how.do !== 'double') flight.cancel();
    switch (how.do) {
      case 'drop':
        return this.ended(message, flight.to.name, 'lost', 'dropped manually');
      case 'double':
        this.ended(message, flight.to.name, 'duplicated', 'by hand');
        return flight.arriveIn(flight.arrivesAtMs - this.#nowMs());
      case 'deliver':
        return flight.arriveIn(0);
      case 'delay':
        return flight.arriveIn(flight.arrivesAtMs - this.#nowMs() + Math.max(0, how.delayMs));
      default:
        return unreachable(how);
    }
  }

  #divertSegment(segment: SegmentFlight, how: Diversion): void {
    const { id, to, arrivesAtMs } = segment;
    switch (how.do) {
      case 'drop':
        this.ended(id, to.name, 'duplicated', 'retransmitted by the stream');
        this.ended(id, to.name, 'lost', 'dropped manually');
        return segment.moveTo(arrivesAtMs + retransmitMs);
      case 'double':
        this.ended(id, to.name, 'duplicated', 'by hand');
        return this.ended(id, to.name, 'lost', 'duplicate discarded by the stream');
      case 'deliver':
        return segment.moveTo(this.#nowMs());
      case 'delay':
        return segment.moveTo(arrivesAtMs + Math.max(0, how.delayMs));
      default:
        return unreachable(how);
    }
  }

  /** The kind of the message, from the effect that is being carried out. */
  #about(): string {
    const { effect } = this.#tracer;
    if (effect === null) return '';
    const { message, messages } = effect as Typed & {
      readonly message?: Typed;
      readonly messages?: readonly Typed[];
    };
    const types = message === undefined ? messages : [message];
    return Array.isArray(types) ? types.map((one: Typed) => one.type).join(' + ') : effect.type;
  }
}
