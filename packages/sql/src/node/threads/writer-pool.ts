/**
 * The writer threads that the shards of a node share. A thread costs 12 MB and a third of a second of CPU time, and a connection in one
 * less than 1 MB.
 *
 * A database stays on its thread with its connection open, so a write needs no reopen. A long statement cannot be interrupted, or predicted
 * for certain. So when a thread is blocked, its other databases move as soon as they have a call: see `pooled-writer.ts`. The pool keeps an
 * empty thread for them, and grows for as long as all threads are blocked.
 *
 * A job may have long writes for many of these databases, and each would block the next thread. A thread for each database that waits would
 * cost too much. So calls that look short move first, never behind one that may be long, and one thread is left to them: see
 * `call-forecast.ts`.
 *
 * A long transaction holds its thread in the same way, until it ends: see `serve-writers.ts`.
 *
 * Once a second, the pool also splits a thread that is busy with short calls, merges quiet ones, and ends those that stay empty.
 */
import type { Clock, TimerHandle } from '@cluster/core';
import { describeError } from '@cluster/core/support';
import type { NodeResources } from '../node-resources.ts';
import type { SharedWriterPorts, SqlPorts } from '../ports.ts';
import { type Forecast, forecastOf, riskOf, risks } from './call-forecast.ts';
import { blockedAfterMs, type ThreadData } from './messages.ts';
import { PooledWriter } from './pooled-writer.ts';
import { WriterThread } from './writer-thread.ts';
import type { ThreadPort } from './thread.ts';

const pollMs = blockedAfterMs / 4;
const balanceMs = 1000;
/** How long a thread stays empty or quiet before the pool shrinks. */
const lingerMs = 10_000;
/** The time that a thread was busy within `balanceMs`: above one it is split, and two that stay below the other together are merged. */
const load = { splitMs: 600, mergeMs: 250 };
/** After a thread has failed to start. */
const retryMs = 1000;

interface Member {
  readonly writer: PooledWriter;
  slot: Slot | null;
  /** Since the last balancing. */
  busyMs: number;
}

/** A thread and its databases. */
interface Slot {
  readonly thread: WriterThread;
  readonly members: Set<Member>;
  /** Whether it has had only one database since the last balancing. That one's transactions are not replayed. */
  isPrivate: boolean;
  /** When it last had a database. */
  usedMs: number;
}

const createPool = (ports: SqlPorts): WriterPool | null =>
  ports.sharedWriters && new WriterPool(ports, ports.sharedWriters);

/** The main database always has a thread of its own. */
export const startWriter = (data: ThreadData, ports: SqlPorts, node: NodeResources): ThreadPort =>
  (node.isShard ? node.shared(createPool)?.open(data) : undefined) ?? ports.startThread(data);

const leastBy = <T>(items: readonly T[], measure: (item: T) => number): T | undefined =>
  items.reduce<T | undefined>(
    (least, item) => (least === undefined || measure(item) < measure(least) ? item : least),
    undefined,
  );

const busyMsOf = ({ members }: Slot): number => [...members].reduce((sum, { busyMs }) => sum + busyMs, 0);

const isHeld = ({ members }: Slot): boolean => {
  for (const { writer } of members) if (writer.holdsThread) return true;
  return false;
};

/** Whether a call would run soon. */
const isAvailable = (slot: Slot): boolean => slot.thread.isReady && !slot.thread.isBlocked && !isHeld(slot);
const isEmpty = (slot: Slot): boolean => slot.members.size === 0 && isAvailable(slot);
const isShared = (slot: Slot): boolean => slot.members.size > 0 && isAvailable(slot);

/** The calls that block threads. */
const blockingCalls = (slots: readonly Slot[]): Forecast[] =>
  slots
    .filter(({ thread }) => thread.isBlocked)
    .flatMap(({ members }) => [...members].filter(({ writer }) => writer.isBound))
    .flatMap(({ writer }) => writer.calls.slice(0, 1).map(forecastOf));

/** How likely its calls are to block a thread; see `risks`. */
const riskIn = ({ writer }: Member, blocking: readonly Forecast[]): number =>
  writer.calls.reduce<number>(
    (risk, call) => Math.max(risk, riskOf(forecastOf(call), blocking)),
    risks.short,
  );

/** Whether a call of this database would wait there only for calls that look short. */
const isClear = (slot: Slot, member: Member, blocking: readonly Forecast[]): boolean =>
  isAvailable(slot) &&
  [...slot.members].every((other) => other === member || riskIn(other, blocking) === risks.short);

export class WriterPool {
  readonly #ports: SqlPorts;
  readonly #shared: SharedWriterPorts;
  readonly #clock: Clock;
  readonly #members = new Set<Member>();
  /** Those with calls that have found no available thread, the oldest first. */
  readonly #waiting = new Set<Member>();
  /** By path: a database that installs a snapshot opens again before its previous thread has exited. */
  readonly #dedicated = new Map<string, ThreadPort>();
  #slots: readonly Slot[] = [];
  #assignments = 0;
  #pollTimer: TimerHandle | null = null;
  #balanceTimer: TimerHandle | null = null;
  /** Since when two shared threads could have been one. */
  #quietSinceMs: number | null = null;
  #nextStartMs = 0;

  constructor(ports: SqlPorts, shared: SharedWriterPorts) {
    this.#ports = ports;
    this.#shared = shared;
    this.#clock = ports.backgroundClock;
  }

  /** The writer of a database. The first few get a dedicated thread. */
  open(data: ThreadData): ThreadPort {
    const { path } = data;
    if (this.#dedicated.has(path) || this.#dedicated.size < this.#shared.dedicatedMax) {
      const port = this.#ports.startThread(data);
      this.#dedicated.set(path, port);
      port.on('exit', () => {
        if (this.#dedicated.get(path) === port) this.#dedicated.delete(path);
      });
      return port;
    }
    const writer = new PooledWriter(data, this.#ports, {
      onUnsent: () => this.#dispatch(member),
      onFinished: (tookMs) => this.#finished(member, tookMs),
      onEnded: () => this.#ended(member),
    });
    const member: Member = { writer, slot: null, busyMs: 0 };
    this.#members.add(member);
    this.#balanceTimer ??= this.#clock.setTimer(balanceMs, () => this.#balance());
    return writer;
  }

  /** Sends the calls of a database, after moving it if its thread is blocked. */
  #dispatch(member: Member): void {
    const { writer } = member;
    const mustMove = this.#mustMove(member);
    const target = mustMove ? this.#choose(member) : undefined;
    if (target !== undefined) this.#move(member, target);
    // Without a target, the calls wait on the blocked thread, which may finish before another is ready.
    writer.send(member.slot?.isPrivate === true);
    this.#pollSoon();
    if (!mustMove || target !== undefined) return void this.#waiting.delete(member);
    this.#waiting.add(member);
    this.#grow();
  }

  #mustMove(member: Member): boolean {
    const { slot, writer } = member;
    if (slot === null) return true;
    if (slot.thread.isBlocked) return !writer.isBound;
    // Its thread has finished the long call, and may be in the next one.
    return this.#waiting.has(member) && !writer.isBound && !isClear(slot, member, blockingCalls(this.#slots));
  }

  #choose(member: Member): Slot | undefined {
    const blocking = blockingCalls(this.#slots);
    const clear = this.#slots.filter((slot) => isClear(slot, member, blocking));
    const cost = ({ thread, isPrivate }: Slot): number => thread.pending + Number(isPrivate);
    const [shared, empty] = [leastBy(clear.filter(isShared), cost), clear.find(isEmpty)];
    const risk = riskIn(member, blocking);
    const hasLongCalls = this.#slots.some((slot) => slot.thread.isReady && !isAvailable(slot));
    if (risk === risks.short || !hasLongCalls) return shared ?? empty;
    if (clear.length > 1) return empty ?? shared;
    // The last thread is left to short calls, unless no other can start. A single unknown call is no job, and may be short too.
    const isSingle =
      risk === risks.unknown &&
      [...this.#waiting].every((other) => other === member || riskIn(other, blocking) !== risk);
    return isSingle || this.#clock.nowMs() < this.#nextStartMs ? clear[0] : undefined;
  }

  /** Does nothing if the thread of the database has just begun one of its calls. */
  #move(member: Member, target: Slot): void {
    if (!this.#evict(member)) return;
    member.slot = target;
    target.members.add(member);
    target.isPrivate = false;
    member.writer.assign(target.thread, ++this.#assignments);
  }

  /** The databases find another thread, the idle ones with their next call. @returns those that are bound to this one. */
  #vacate({ members }: Slot): readonly Member[] {
    const evicted = [...members].filter((member) => this.#evict(member));
    for (const member of evicted) if (member.writer.hasCalls) this.#dispatch(member);
    return [...members];
  }

  #evict(member: Member): boolean {
    if (!member.writer.revoke()) return false;
    this.#unlink(member);
    return true;
  }

  #unlink(member: Member): void {
    const { slot } = member;
    if (slot === null) return;
    member.slot = null;
    slot.members.delete(member);
    slot.usedMs = this.#clock.nowMs();
  }

  #finished(member: Member, tookMs: number): void {
    const { slot, writer } = member;
    // One long call is no reason to split a thread.
    member.busyMs += Math.min(tookMs, blockedAfterMs);
    this.#waiting.delete(member);
    if (slot !== null && writer.holdsThread && slot.members.size > 1) this.#vacate(slot);
  }

  #ended(member: Member): void {
    this.#unlink(member);
    this.#members.delete(member);
    this.#waiting.delete(member);
    if (this.#members.size > 0) return;
    for (const slot of this.#slots) this.#end(slot);
    this.#pollTimer?.cancel();
    this.#balanceTimer?.cancel();
    this.#pollTimer = this.#balanceTimer = this.#quietSinceMs = null;
  }

  #dispatchWaiting(): void {
    if (this.#waiting.size === 0) return;
    const blocking = blockingCalls(this.#slots);
    const inOrder = [...this.#waiting].sort((a, b) => riskIn(a, blocking) - riskIn(b, blocking));
    for (const member of inOrder) if (this.#waiting.has(member)) this.#dispatch(member);
  }

  #pollSoon(): void {
    if (this.#members.size > 0) this.#pollTimer ??= this.#clock.setTimer(pollMs, () => this.#poll());
  }

  /** Finds the databases that wait behind a long call. */
  #poll(): void {
    this.#pollTimer = null;
    for (const { thread, members } of this.#slots)
      if (thread.isBlocked)
        for (const member of members) if (member.writer.hasCalls) this.#waiting.add(member);
    this.#dispatchWaiting();
    this.#grow();
    if (this.#slots.some(({ thread }) => thread.pending > 0)) this.#pollSoon();
  }

  /**
   * Keeps a spare thread while a database could need one. For databases that wait, it starts as many threads as are unavailable. So the
   * pool doubles while every thread gets a long write, and the last of n long ones waits for log n starts.
   */
  #grow(): void {
    const count = (test: (slot: Slot) => boolean): number => this.#slots.filter(test).length;
    const starting = count(({ thread }) => !thread.isReady);
    const unavailable = count((slot) => slot.thread.isReady && !isAvailable(slot));
    const needsSpare = this.#members.size > count(({ members }) => members.size > 0) && count(isEmpty) === 0;
    const wanted = Math.max(Number(needsSpare), Math.min(this.#waiting.size, Math.max(1, unavailable)));
    for (let left = wanted - starting; left > 0 && this.#clock.nowMs() >= this.#nextStartMs; left--)
      this.#start();
  }

  #start(): void {
    try {
      const thread = new WriterThread(this.#shared, this.#clock, {
        onReady: () => {
          slot.usedMs = this.#clock.nowMs();
          this.#dispatchWaiting();
        },
        onExit: (why) => this.#exited(slot, why),
      });
      const slot: Slot = { thread, members: new Set(), isPrivate: false, usedMs: this.#clock.nowMs() };
      this.#slots = [...this.#slots, slot];
    } catch (error) {
      this.#failedToStart(describeError(error));
    }
  }

  #end(slot: Slot): void {
    this.#slots = this.#slots.filter((other) => other !== slot);
    slot.thread.send({ kind: 'exit' });
  }

  /** A crash fails only the database whose call or transaction the thread had. */
  #exited(slot: Slot, why: string): void {
    if (!this.#slots.includes(slot)) return;
    this.#slots = this.#slots.filter((other) => other !== slot);
    if (!slot.thread.wasReady) return this.#failedToStart(why);
    for (const { writer } of this.#vacate(slot)) writer.fail(why);
  }

  /** Databases wait for another attempt, unless the pool has no thread that could ever serve them. */
  #failedToStart(why: string): void {
    if (this.#slots.length > 0) this.#nextStartMs = this.#clock.nowMs() + retryMs;
    else for (const { writer } of Array.from(this.#waiting)) writer.fail(why);
  }

  #balance(): void {
    const nowMs = this.#clock.nowMs();
    this.#balanceTimer = this.#clock.setTimer(balanceMs, () => this.#balance());
    const shared = this.#slots
      .filter(isShared)
      .sort((a, b) => busyMsOf(a) - busyMsOf(b) || a.members.size - b.members.size);
    this.#split(shared);
    this.#merge(shared, nowMs);
    for (const slot of this.#slots.filter(isEmpty).slice(1))
      if (nowMs - slot.usedMs >= lingerMs) this.#end(slot);
    for (const slot of this.#slots) slot.isPrivate = slot.members.size === 1;
    for (const member of this.#members) member.busyMs = 0;
  }

  /** Moves every second active database off the busiest thread that has several. @param shared the quietest first. */
  #split(shared: readonly Slot[]): void {
    const activeOn = ({ members }: Slot): Member[] =>
      [...members].filter(({ busyMs, writer }) => busyMs > 0 || writer.hasCalls);
    const [quietest, busiest] = [shared[0], shared.findLast((slot) => activeOn(slot).length > 1)];
    if (quietest === undefined || busiest === undefined || busyMsOf(busiest) < load.splitMs) return;
    const empty = shared.length < this.#shared.cores ? this.#slots.find(isEmpty) : undefined;
    const target = busyMsOf(quietest) < load.mergeMs ? quietest : empty;
    if (target === undefined) return;
    const active = activeOn(busiest).sort((a, b) => b.busyMs - a.busyMs);
    for (const member of active.filter((_, at) => at % 2 === 1)) {
      this.#move(member, target);
      if (member.writer.hasCalls) this.#dispatch(member);
    }
  }

  /** Empties one of the two quietest threads. @param shared the quietest first. */
  #merge([first, second]: readonly Slot[], nowMs: number): void {
    const isQuiet =
      first !== undefined && second !== undefined && busyMsOf(first) + busyMsOf(second) < load.mergeMs;
    this.#quietSinceMs = isQuiet ? (this.#quietSinceMs ?? nowMs) : null;
    if (!isQuiet || nowMs - (this.#quietSinceMs ?? nowMs) < lingerMs) return;
    this.#vacate(first.members.size <= second.members.size ? first : second);
  }
}
