/**
 * Continuous backup at every node. The leader of the main group uploads, and announces the newest restorable point and its positions.
 * The others report the age of that point, and retain the entries that are not archived yet.
 */
import { Prng, type TimerHandle } from '@cluster/core';
import { hashText } from '@cluster/core/support';
import type { ArchiveAnnouncement } from '../../network/messaging/archive-schemas.ts';
import { handleControl } from '../../network/messaging/control.ts';
import { controlMessages } from '../../network/messaging/control-messages.ts';
import { tryControl } from '../../network/messaging/peer-support.ts';
import type { MessengerComponent } from '../../network/messaging/ports.ts';
import { LogSources } from './log-sources.ts';
import type { ArchiveStore } from './store.ts';
import { type RestorablePoint, Uploader, type UploaderOptions } from './uploader.ts';

/** The state of continuous backup, as one node knows it. */
export interface ArchiveStatus {
  /** How long ago the newest restorable point last had every acknowledged write. Without a point: the time since this node started. */
  readonly ageMs: number;
  /** The wall-clock time of that point; null if none is known. */
  readonly pointMs: number | null;
  /** Null if no node has announced anything lately. */
  readonly uploader: string | null;
  /** Why the archive is not current, or cannot be pruned. */
  readonly problem: string | null;
  /** True for an hour after the uploader has found that its store lacks a point that was uploaded. */
  readonly isIncomplete?: boolean;
  readonly everyMs: number;
}

export interface NodeArchiveOptions extends Pick<
  UploaderOptions,
  'backups' | 'catalogue' | 'context' | 'keptRecords' | 'onBug' | 'replicas' | 'transactions'
> {
  readonly messenger: MessengerComponent;
  readonly store: ArchiveStore | undefined;
  readonly others: () => readonly string[];
  /** Whether the cluster has data. A log without any may still be discarded, and a base would prevent that. */
  readonly content: () => 'none' | 'some' | 'unknown';
}

const pollMs = { starting: 500, usual: 5000 };
const defaultLogBytesMax = 256 * 1024 * 1024;
/** The uploader announces after each round, and at least every other interval. */
const silentIntervals = 4;
/** A node without the setting forgets an archive after this long, because continuous backup may have been turned off. */
const forgetAfterMs = 600_000;

export class NodeArchive {
  readonly #options: NodeArchiveOptions;
  readonly #uploader: Uploader | null = null;
  readonly #startedMs: number;
  #point: RestorablePoint | null = null;
  #heard: (Omit<ArchiveAnnouncement, 'point'> & { readonly from: string; readonly atMs: number }) | null =
    null;
  /** Null until an uploader has announced them. Every entry is retained meanwhile. */
  #positions: ReadonlyMap<number, number> | null = null;
  #timer: TimerHandle | null = null;
  #isStopped = false;

  constructor(options: NodeArchiveOptions) {
    this.#options = options;
    const { context, messenger, replicas, store } = options;
    const { backups: settings } = context.config;
    this.#startedMs = context.clock.nowMs();
    const sources = new LogSources(options);
    handleControl(messenger, controlMessages.archiveAnnouncement, (announcement, { from }) =>
      this.#hear(from, announcement),
    );
    if (settings === undefined || store === undefined) return;
    this.#uploader = new Uploader({
      ...options,
      settings,
      sources,
      store,
      prng: Prng.fromSeed(
        hashText(context.uniqueId?.() ?? ''),
        `${context.nodeId} ${context.wallClock.nowMs()}`,
      ),
      announced: () => this.#point?.id ?? null,
      onRound: (point) => {
        this.#point = point ?? this.#point;
        this.#announce();
      },
    });
    // Not within a step of Raft.
    replicas.openLog?.onEvent(
      ({ type }) => ['RoleChanged', 'LeaderChanged', 'Failed'].includes(type) && this.#checkIn(0),
    );
    context.diskProblems.onChange(() => this.#checkIn(0));
    this.#checkIn(0);
  }

  /** Null if neither this node nor the leader has the `backups` setting. */
  status(): ArchiveStatus | null {
    const { clock, config } = this.#options.context;
    const [heard, nowMs] = [this.#heard, clock.nowMs()];
    const silentMs = nowMs - (heard?.atMs ?? this.#startedMs);
    const everyMs = heard?.everyMs ?? config.backups?.everyMs;
    if (everyMs === undefined) return null;
    const isSilent = silentMs > silentIntervals * everyMs;
    if (isSilent && config.backups === undefined && silentMs > forgetAfterMs) return null;
    return {
      ageMs: nowMs - (this.#point?.currentAtMs ?? this.#startedMs),
      pointMs: this.#point?.timeMs ?? null,
      uploader: isSilent ? null : (heard?.from ?? null),
      problem: isSilent
        ? 'No node is uploading. The main group needs a leader that has the `backups` setting, and release 0.11 or later.'
        : (heard?.problem ?? null),
      isIncomplete: heard?.isIncomplete === true && !isSilent,
      everyMs,
    };
  }

  /** Uploads a last round before this node leaves. Null if it has nothing to do. */
  flush(): Promise<void> | null {
    if (this.#uploader === null) return null;
    // The first write may be more recent than the last check.
    this.#check();
    return this.#uploader.flush(this.#options.context.config.leaveTimeoutMs / 4);
  }

  stop(): void {
    this.#isStopped = true;
    this.#timer?.cancel();
    this.#uploader?.stop();
  }

  #checkIn(delayMs: number): void {
    this.#timer?.cancel();
    if (!this.#isStopped) this.#timer = this.#options.context.clock.setTimer(delayMs, () => this.#check());
  }

  #check(): void {
    const { context, replicas } = this.#options;
    const everyMs = context.config.backups?.everyMs ?? 0;
    const nowMs = context.clock.nowMs();
    const { log, role } = replicas.mainLog?.status() ?? {};
    const content = role === 'leader' && log ? this.#options.content() : 'unknown';
    this.#uploader?.lead(content === 'some' ? (log ?? null) : null);
    if (content === 'none') this.#point = { id: null, timeMs: null, currentAtMs: nowMs };
    if (this.#heard?.from !== context.nodeId || nowMs - this.#heard.atMs >= 1.5 * everyMs) this.#announce();
    this.#retain();
    // A new leader learns its log ID and applies its first write without an event.
    this.#checkIn(
      Math.min(everyMs, role === 'leader' && content !== 'some' ? pollMs.starting : pollMs.usual),
    );
  }

  #announce(): void {
    const { context, messenger, others, replicas } = this.#options;
    const { learners = [], log: timeline, role, term = 0, voters = [] } = replicas.mainLog?.status() ?? {};
    if (role !== 'leader' || !timeline || this.#uploader === null) return;
    const { everyMs = 0 } = context.config.backups ?? {};
    const { isIncomplete, positions, problem } = this.#uploader;
    const announcement = {
      timeline,
      term,
      everyMs,
      point: this.#announcedPoint,
      problem,
      isIncomplete,
      positions,
    };
    this.#hear(context.nodeId, announcement);
    const members = new Set([...voters, ...learners]);
    for (const to of others().filter((id) => members.has(id) || messenger.isConnected(id))) {
      const body = members.has(to) ? announcement : { ...announcement, positions: null };
      const call = { timeoutMs: context.config.attemptTimeoutMs, failFast: true };
      // An uploader that has restarted learns the age of the archive from the others.
      void tryControl(messenger, to, controlMessages.archiveAnnouncement, body, call).then(
        (reply) => reply.type === 'response' && this.#point === null && this.#notePoint(reply.value),
      );
    }
  }

  get #announcedPoint(): ArchiveAnnouncement['point'] {
    if (this.#point === null) return null;
    const { currentAtMs, id, timeMs } = this.#point;
    return { id, timeMs, ageMs: Math.max(0, this.#options.context.clock.nowMs() - currentAtMs) };
  }

  /** @returns the newest point that this node knows of in that timeline. */
  #hear(from: string, { point, ...announcement }: ArchiveAnnouncement): ArchiveAnnouncement['point'] {
    const { context, replicas } = this.#options;
    const { positions, term, timeline } = announcement;
    const last = this.#heard;
    if (timeline !== (replicas.mainLog?.status().log ?? timeline)) return null;
    if (last !== null && last.timeline !== timeline) this.#point = this.#positions = null;
    else if (term < (last?.term ?? 0) && this.status()?.uploader) return null;
    this.#heard = { ...announcement, from, atMs: context.clock.nowMs() };
    this.#notePoint(point);
    if (positions !== null && this.#uploader !== null && !this.#isStopped) {
      this.#positions = new Map(positions);
      this.#retain();
    }
    return this.#announcedPoint;
  }

  #notePoint(point: ArchiveAnnouncement['point']): void {
    const currentAtMs = this.#options.context.clock.nowMs() - (point?.ageMs ?? 0);
    if (point !== null && currentAtMs > (this.#point?.currentAtMs ?? -Infinity))
      this.#point = { id: point.id, timeMs: point.timeMs, currentAtMs };
  }

  /** All groups share one limit. Beyond it, or when the disk is full, compaction leaves a gap in the archive. */
  #retain(): void {
    const { context, replicas } = this.#options;
    const logs = replicas.all.flatMap(({ group, log }) => {
      const stored = log.stored?.();
      if (stored === undefined) return [];
      const base = log.status().firstIndex - 1;
      const position = this.#positions === null ? base : (this.#positions.get(group) ?? -1);
      return { stored, position: position < base ? null : position };
    });
    const bytes = logs.reduce(
      (sum, { position, stored }) => sum + (position === null ? 0 : stored.bytesAfter(position)),
      0,
    );
    const hasRoom =
      bytes <= Number(context.config.raft['logBytesMax'] ?? defaultLogBytesMax) &&
      context.diskProblems.current.length === 0;
    for (const { position, stored } of logs) stored.retain(hasRoom ? position : null);
  }
}
