/**
 * Measures the path to one member with trains of small datagrams: their round-trip times, and how many are lost.
 *
 * The datagrams are not pings. Every ack to a ping carries piggybacked gossip, and each update is sent only a few times, so a train
 * of pings would draw all those transmissions to one member. Instead they are unsolicited acks, which every member ignores, Serf
 * agents too. Our own members recognise from the payload that they should respond. A member that has never responded to a train also
 * gets one normal ping. None of this reaches the core.
 */
import type { Address, Clock, Done, TimerHandle } from '@cluster/core';
import type { Ack, Message, Ping, PingSource } from '../core/messages.ts';
import { nameBytesMax } from '../wire/messages.ts';

/** The result of a train of pings. */
export interface PingTrain {
  /** Datagrams sent. 0 for a member that does not respond to trains: then there is at most one round trip, and loss is unknown. */
  readonly sent: number;
  /** Round-trip times of the acked datagrams, in the order of the acks. */
  readonly roundTripsMs: readonly number[];
}

interface OpenTrain {
  readonly target: string;
  readonly done: Done<PingTrain>;
  readonly count: number;
  readonly sentAtMs: Map<number, number>;
  readonly roundTripsMs: number[];
  sent: number;
  /** Round-trip time of the normal ping, which a member without train support acks. */
  pingMs: number | null;
  timer: TimerHandle | null;
}

/** Datagrams sent per burst. More would fill the buffers on the path, and the train would measure those. */
const burstMax = 5;
const pauseMs = 20;
/** Bound for the members in each of the two tables below. */
const membersMax = 4096;

const requestPrefix = new TextEncoder().encode('path? ');
const responsePayload = new TextEncoder().encode('path!');
const decoder = new TextDecoder();

const startsWith = (payload: Uint8Array, prefix: Uint8Array): boolean =>
  payload.length >= prefix.length && prefix.every((byte, i) => payload[i] === byte);

export interface PathPingsOptions {
  readonly clock: Clock;
  /** First sequence number. */
  readonly seqNo: number;
  readonly source: () => PingSource;
  readonly send: (to: Address, message: Ping | Ack) => void;
}

export class PathPings {
  readonly #options: PathPingsOptions;
  /** Open trains, by unacked sequence number. */
  readonly #waiting = new Map<number, OpenTrain>();
  readonly #open = new Set<OpenTrain>();
  /** Members that respond to trains. */
  readonly #capable = new Set<string>();
  /** When a member's last ping or train datagram arrived here. The latest are last. */
  readonly #arrivedMs = new Map<string, number>();
  #nextSeqNo: number;

  constructor(options: PathPingsOptions) {
    this.#options = options;
    this.#nextSeqNo = options.seqNo >>> 0;
  }

  /** Sends a train. It ends when all acks have arrived, or `timeoutMs` after the last datagram. */
  begin(
    { name: target, address }: { readonly name: string; readonly address: Address },
    { count, timeoutMs }: { readonly count: number; readonly timeoutMs: number },
    done: Done<PingTrain>,
  ): void {
    const { clock, send, source } = this.#options;
    const train: OpenTrain = {
      target,
      done,
      count,
      sentAtMs: new Map(),
      roundTripsMs: [],
      sent: 0,
      pingMs: null,
      timer: null,
    };
    this.#open.add(train);
    if (!this.#capable.has(target))
      send(address, { type: 'ping', seqNo: this.#take(train), node: target, source: source() });
    const payload = new Uint8Array([...requestPrefix, ...new TextEncoder().encode(source().node)]);
    const sendSome = (): void => {
      // A single last datagram is not worth waking both processes again.
      const until = count - train.sent <= burstMax + 1 ? count : train.sent + burstMax;
      while (train.sent < until) {
        train.sent++;
        send(address, { type: 'ack', seqNo: this.#take(train), payload });
      }
      train.timer =
        train.sent < count
          ? clock.setTimer(pauseMs, sendSome)
          : clock.setTimer(timeoutMs, () => this.#finish(train));
    };
    sendSome();
  }

  /** When a datagram last came directly from this member; undefined when none has, or the time has been forgotten. */
  heardMs(member: string): number | undefined {
    return this.#arrivedMs.get(member);
  }

  /** Handles the messages of trains in a packet. @returns the other messages. */
  take(messages: readonly Message[], from: Address): readonly Message[] {
    for (const message of messages)
      if (message.type === 'ping' && message.source !== null) this.#noteArrival(message.source.node);
    if (!messages.some((message) => this.#concerns(message))) return messages;
    return messages.filter((message) => {
      if (message.type !== 'ack' || !this.#concerns(message)) return true;
      const { payload, seqNo } = message;
      if (startsWith(payload, requestPrefix)) {
        this.#noteArrival(decoder.decode(payload.subarray(requestPrefix.length)));
        this.#options.send(from, { type: 'ack', seqNo, payload: responsePayload });
      } else this.#handleAck(seqNo, startsWith(payload, responsePayload));
      return false;
    });
  }

  /** Ends open trains with the acks that have arrived. */
  stop(): void {
    for (const train of this.#open) this.#finish(train);
  }

  #take(train: OpenTrain): number {
    const seqNo = this.#nextSeqNo;
    this.#nextSeqNo = (seqNo + 1) >>> 0;
    train.sentAtMs.set(seqNo, this.#options.clock.nowMs());
    this.#waiting.set(seqNo, train);
    return seqNo;
  }

  #noteArrival(member: string): void {
    // No member on record has a longer name.
    if (member.length > nameBytesMax) return;
    this.#arrivedMs.delete(member);
    this.#arrivedMs.set(member, this.#options.clock.nowMs());
    if (this.#arrivedMs.size <= membersMax) return;
    const [oldest] = this.#arrivedMs.keys();
    if (oldest !== undefined) this.#arrivedMs.delete(oldest);
  }

  #concerns(message: Message): boolean {
    if (message.type !== 'ack') return false;
    // Late acks are removed, too: the core has no use for them.
    return (
      this.#waiting.has(message.seqNo) ||
      startsWith(message.payload, requestPrefix) ||
      startsWith(message.payload, responsePayload)
    );
  }

  /** @param ofTrain whether the ack is for a datagram of the train, not for the normal ping. */
  #handleAck(seqNo: number, ofTrain: boolean): void {
    const train = this.#waiting.get(seqNo);
    const sentAtMs = train?.sentAtMs.get(seqNo);
    if (train === undefined || sentAtMs === undefined) return;
    this.#waiting.delete(seqNo);
    train.sentAtMs.delete(seqNo);
    const tookMs = Math.max(0, this.#options.clock.nowMs() - sentAtMs);
    if (ofTrain) {
      // Departed members are not removed one by one. After clearing, members that respond are added again.
      if (this.#capable.size >= membersMax) this.#capable.clear();
      this.#capable.add(train.target);
      train.roundTripsMs.push(tookMs);
    } else train.pingMs = tookMs;
    if (train.roundTripsMs.length === train.count) this.#finish(train);
  }

  #finish(train: OpenTrain): void {
    if (!this.#open.delete(train)) return;
    train.timer?.cancel();
    for (const seqNo of train.sentAtMs.keys()) this.#waiting.delete(seqNo);
    const { done, pingMs, roundTripsMs, sent, target } = train;
    const isCapable = this.#capable.has(target);
    // A member that stopped responding is removed. If it is up, its next response adds it again.
    if (isCapable && roundTripsMs.length === 0) this.#capable.delete(target);
    const single = pingMs === null ? [] : [pingMs];
    done({ ok: true, value: isCapable ? { sent, roundTripsMs } : { sent: 0, roundTripsMs: single } });
  }
}
