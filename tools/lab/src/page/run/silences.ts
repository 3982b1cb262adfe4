/**
 * Finds where the data of a real node ends or has a gap, and inserts a `SILENT` step there. A killed or frozen process records nothing
 * about its fate, so without this a dead leader would be shown as a leader for ever.
 *
 * An idle core may have no steps for a long time. So a core counts as silent only once one of its timers is overdue, or its source ends.
 */
import type { TraceEvent, TraceStep } from '@cluster/core';

/** The input of a `SILENT` step. */
export interface Silence {
  readonly type: 'SILENT';
  /** The wall-clock time of the last step of these cores. */
  readonly since: number;
  readonly cores: readonly string[];
}

interface Track {
  readonly node: string;
  readonly core: string;
  /** By timer: when it is due, by the wall clock. */
  readonly timers: Map<string, number>;
  lastMs: number;
  /** The position after its last step, counted over all batches. */
  end: number;
  isSilent: boolean;
}

/** A busy event loop delays timers, but not by this much. */
const overdueMsMin = 1000;
/** The same at the end of a trace, where no later step can prove the node alive. It is below any usual election timeout. */
const overdueAtEndMsMin = 100;
const checkEveryMs = 100;

export const trackKey = ({ node, core }: Pick<TraceStep, 'node' | 'core'>): string => `${node}\n${core}`;

export class Silences {
  readonly #tracks = new Map<string, Track>();
  #position = 0;
  #seq = 0;
  #nowMs = 0;
  #checkedMs = 0;

  /**
   * @param records the next records of the merged run.
   * @param ended the cores whose source has no more data for now, by {@link trackKey}; `all` at the end of trace files.
   * @returns the records, with each `SILENT` step directly after the last step of its cores, or first if that was in an earlier batch.
   */
  add(records: readonly TraceEvent[], ended: ReadonlySet<string> | 'all'): readonly TraceEvent[] {
    const [first, seqBefore] = [this.#position, this.#seq];
    const found = new Map<number, readonly TraceStep[]>();
    const mark = (isSilent: (track: Track) => boolean): void => {
      for (const tracks of this.#silence(isSilent)) {
        const at = Math.max(first, ...tracks.map(({ end }) => end)) - first;
        found.set(at, [...(found.get(at) ?? []), silentStep(tracks, records[at - 1]?.seq ?? seqBefore)]);
      }
    };
    for (const record of records) {
      this.#position++;
      this.#seq = record.seq;
      // A restarted core has none of its earlier timers.
      if (record.kind === 'checkpoint' && record.begins) this.#tracks.get(trackKey(record))?.timers.clear();
      if (record.kind !== 'step') continue;
      this.#nowMs = Math.max(this.#nowMs, record.at ?? 0);
      if (this.#nowMs >= this.#checkedMs + checkEveryMs) {
        this.#checkedMs = this.#nowMs;
        mark((track) => this.#isOverdue(track, overdueMsMin));
      }
      this.#follow(record);
    }
    if (ended !== 'all') mark((track) => ended.has(trackKey(track)));
    else {
      const hasEnded = ({ node }: Track): boolean => this.#lastMsOf(node) < this.#nowMs - overdueMsMin;
      mark((track) => this.#isOverdue(track, overdueAtEndMsMin) || hasEnded(track));
    }
    if (found.size === 0) return records;
    return [
      ...(found.get(0) ?? []),
      ...records.flatMap((record, at) => [record, ...(found.get(at + 1) ?? [])]),
    ];
  }

  #follow(step: TraceStep): void {
    const { node, core, input, effects, at = 0 } = step;
    if (core === 'world') {
      // The cancellation of a timer may be among missing steps. A recorded stall explains why timers are overdue.
      if (input.type === 'MISSED' || input.type === 'PAUSED')
        for (const track of this.#tracksOf(node)) track.timers.clear();
      return;
    }
    const track = this.#tracks.get(trackKey(step)) ?? {
      node,
      core,
      timers: new Map(),
      lastMs: 0,
      end: 0,
      isSilent: false,
    };
    this.#tracks.set(
      trackKey(step),
      Object.assign(track, { lastMs: at, end: this.#position, isSilent: false }),
    );
    for (const { type, timer = '', delayMs = 0 } of [input, ...effects] as readonly TimerEvent[]) {
      if (type === 'setTimer') track.timers.set(timer, at + delayMs);
      else if (type === 'cancelTimer' || type === 'TIMER') track.timers.delete(timer);
    }
  }

  #isOverdue({ timers, lastMs }: Track, byMs: number): boolean {
    for (const dueMs of timers.values()) if (dueMs >= lastMs && dueMs + byMs < this.#nowMs) return true;
    return false;
  }

  #tracksOf(node: string): readonly Track[] {
    return [...this.#tracks.values()].filter((track) => track.node === node);
  }

  #lastMsOf(node: string): number {
    return Math.max(...this.#tracksOf(node).map(({ lastMs }) => lastMs));
  }

  /** Marks cores as silent. @returns them by node: all cores of a node that has taken no step lately, or else only the given ones. */
  #silence(isSilent: (track: Track) => boolean): readonly (readonly Track[])[] {
    const silent = [...this.#tracks.values()].filter((track) => !track.isSilent && isSilent(track));
    return [...new Set(silent.map(({ node }) => node))].map((node) => {
      const ofNode = silent.filter((track) => track.node === node);
      const isWhole = ofNode.some((track) => this.#isOverdue(track, 0) && !this.#hasOutlived(track));
      const tracks = isWhole ? this.#tracksOf(node).filter((track) => !track.isSilent) : ofNode;
      for (const track of tracks) track.isSilent = true;
      return tracks;
    });
  }

  /** Whether the node took a step well after a timer of this core was due: then only the core has stopped, not the process. */
  #hasOutlived({ node, timers, lastMs }: Track): boolean {
    const nodeMs = this.#lastMsOf(node);
    return [...timers.values()].some((dueMs) => dueMs >= lastMs && dueMs + overdueAtEndMsMin < nodeMs);
  }
}

interface TimerEvent {
  readonly type: string;
  readonly timer?: string;
  readonly delayMs?: number;
}

/** @param seq that of the step before it: the steps of the trace keep their numbers. */
function silentStep(tracks: readonly Track[], seq: number): TraceStep {
  const since = Math.max(...tracks.map(({ lastMs }) => lastMs));
  const input: Silence = { type: 'SILENT', since, cores: tracks.map(({ core }) => core) };
  const place = { seq, t: since, at: since, node: tracks[0]?.node ?? '', core: 'world' };
  return { kind: 'step', ...place, cause: null, input, machines: [], effects: [] };
}
