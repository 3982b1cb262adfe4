/**
 * One heartbeat per peer in place of one per group.
 *
 * A group that quiesces right after a write would notice a silent leader a second later than one that keeps sending heartbeats. So for
 * that second the leader's node promises the follower's node a frame in every heartbeat interval. Any frame counts, and a keepalive
 * fills the gaps. If the frames stop, the follower's groups start their election timeouts from the last one.
 *
 * A keepalive says nothing about any group. Its absence can hasten an election, and its arrival never delays one, so no lease, read
 * or staleness bound depends on it.
 *
 * A node without keepalives drops both messages of this file, as those of an unknown group. So a node probes each peer until it has responded,
 * and its groups keep sending heartbeats to a peer that has not.
 */
import type { Clock, TimerHandle } from '@cluster/core';
import { guardedLogger } from '@cluster/core/support';
import { ByteReader, ByteWriter } from './bytes.ts';
import { guardedSend } from './guarded-ports.ts';
import type { KeepalivePort, KeepaliveUser, RaftChannel, RaftPorts } from './ports.ts';

/** A promise of frames, made to a peer or by it. */
interface Promised {
  untilMs: number;
  frameMs: number;
  timer: TimerHandle | null;
}

/** The layout is `0xc0 u8, forMs u32`: the sender promises frames for that long. */
const keepaliveMark = 0xc0;
const keepaliveBytes = 5;
/** The layout is `0xc1 u8`: the sender supports keepalives, and asks for one. */
const probeMark = 0xc1;
const probeEveryMs = 1000;
/** A promise lasts this much longer than needed, so that it is rarely renewed. */
const promiseMargin = 1.25;

/** Detects a silent peer for all groups on a channel, so that they can quiesce between two writes. */
export class Keepalives implements KeepalivePort {
  /** Use it in place of the given channel, below `groupChannels`. */
  readonly channel: RaftChannel;
  readonly #transmit: RaftChannel['send'];
  readonly #clock: Clock;
  readonly #stalls: Pick<Clock, 'setTimer'>;
  readonly #users = new Set<KeepaliveUser>();
  readonly #given = new Map<string, Promised>();
  readonly #received = new Map<string, Promised>();
  readonly #supporting = new Set<string>();
  /** When each peer was last probed, oldest first. */
  readonly #probedMs = new Map<string, number>();

  constructor(channel: RaftChannel, ports: Pick<RaftPorts, 'clock' | 'logger' | 'stalls'>) {
    const { clock, logger, stalls } = ports;
    this.#clock = clock;
    this.#stalls = stalls !== undefined && (stalls.clock ?? clock) === clock ? stalls : clock;
    this.#transmit = guardedSend(channel, guardedLogger(logger));
    this.channel = {
      ...(channel.links && { links: channel.links }),
      ...(channel.onPeerLost && {
        onPeerLost: (lost: (peer: string) => void) =>
          channel.onPeerLost?.((peer) => {
            // It may return without keepalives.
            this.#supporting.delete(peer);
            this.#probedMs.delete(peer);
            lost(peer);
          }),
      }),
      send: (to, ...message) => {
        if (this.#users.size > 0 && !this.#supporting.has(to)) this.#probe(to);
        this.#noteFrame(this.#given.get(to));
        return channel.send(to, ...message);
      },
      onMessage: (receive) => {
        channel.links?.onReceiving((peer) => this.#noteFrame(this.#received.get(peer)));
        channel.onMessage((from, bytes) => {
          if (bytes[0] === keepaliveMark && bytes.length === keepaliveBytes) return this.#expect(from, bytes);
          this.#noteFrame(this.#received.get(from));
          if (bytes[0] !== probeMark || bytes.length !== 1) return receive(from, bytes);
          this.#supporting.add(from);
          this.#sendKeepalive(from);
        });
      },
    };
  }

  /** @returns a function that removes the user. No timer outlives the last one. */
  add(user: KeepaliveUser): () => void {
    this.#users.add(user);
    return () => {
      if (!this.#users.delete(user) || this.#users.size > 0) return;
      for (const promises of [this.#given, this.#received]) {
        for (const { timer } of promises.values()) timer?.cancel();
        promises.clear();
      }
    };
  }

  /** Promises the peer a frame in every heartbeat interval, for at least `forMs`. */
  promise(to: string, forMs: number): void {
    const [user] = this.#users;
    const nowMs = this.#clock.nowMs();
    const promised = this.#given.get(to) ?? { untilMs: nowMs, frameMs: nowMs, timer: null };
    if (user === undefined || promised.untilMs >= nowMs + forMs) return;
    this.#given.set(to, promised);
    promised.untilMs = nowMs + forMs * promiseMargin;
    this.#keep(to, promised, user.heartbeatMs, true);
  }

  /** Whether the peer has sent a probe or a keepalive since its connection last broke. */
  isSupportedBy(peer: string): boolean {
    return this.#supporting.has(peer);
  }

  #probe(to: string): void {
    const nowMs = this.#clock.nowMs();
    if (nowMs < (this.#probedMs.get(to) ?? -Infinity) + probeEveryMs) return;
    // Raft keeps sending to a lost peer until it is removed, so no later loss deletes its entry. An expired entry delays no probe.
    for (const [peer, probedMs] of this.#probedMs) {
      if (nowMs < probedMs + probeEveryMs) break;
      this.#probedMs.delete(peer);
    }
    this.#probedMs.set(to, nowMs);
    this.#transmit(to, Uint8Array.of(probeMark));
  }

  #noteFrame(promised: Promised | undefined): void {
    if (promised !== undefined) promised.frameMs = this.#clock.nowMs();
  }

  #keep(to: string, promised: Promised, heartbeatMs: number, isRenewed = false): void {
    const nowMs = this.#clock.nowMs();
    promised.timer?.cancel();
    if (nowMs >= promised.untilMs) return void this.#given.delete(to);
    // A timer may fire a millisecond early.
    const isDue = isRenewed || nowMs - promised.frameMs >= heartbeatMs - 1;
    if (isDue) promised.frameMs = nowMs;
    const delayMs = promised.frameMs + heartbeatMs - nowMs;
    promised.timer = this.#clock.setTimer(delayMs, () => this.#keep(to, promised, heartbeatMs));
    if (isDue) this.#sendKeepalive(to);
  }

  #sendKeepalive(to: string): void {
    const forMs = (this.#given.get(to)?.untilMs ?? -Infinity) - this.#clock.nowMs();
    const writer = new ByteWriter(keepaliveBytes);
    writer.u8(keepaliveMark);
    writer.u32(Math.max(0, Math.floor(forMs)));
    this.#transmit(to, writer.take());
  }

  #expect(from: string, bytes: Uint8Array): void {
    this.#supporting.add(from);
    const [user] = this.#users;
    if (user === undefined) return;
    const nowMs = this.#clock.nowMs();
    const promised = this.#received.get(from) ?? { untilMs: nowMs, frameMs: nowMs, timer: null };
    this.#received.set(from, promised);
    promised.untilMs = nowMs + new ByteReader(bytes.subarray(1)).u32();
    promised.frameMs = nowMs;
    if (promised.timer === null) this.#watch(from, promised, user.electionTimeoutMinMs);
  }

  #watch(from: string, promised: Promised, timeoutMs: number): void {
    const silentMs = this.#clock.nowMs() - promised.frameMs;
    const isKept = promised.frameMs + timeoutMs >= promised.untilMs;
    if (!isKept && silentMs < timeoutMs) {
      const delayMs = Math.ceil(timeoutMs - silentMs);
      promised.timer = this.#stalls.setTimer(delayMs, () => this.#watch(from, promised, timeoutMs));
      return;
    }
    this.#received.delete(from);
    if (!isKept) for (const user of this.#users) user.onSilent(from, silentMs);
  }
}
