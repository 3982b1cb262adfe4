/** What the streams of one client have done with a PRAGMA. To *set* it is to give it the value that is not the default. */
import * as z from 'zod';

const recentMs = 10 * 60_000;
const rememberedMs = 24 * 3_600_000;
const streamsMax = 16;
/** Stands for the latest refusal among the streams. */
const refusalId = 'refusal';

/** A stream that has set the PRAGMA, and has not reset it. It leaves doubt until `untilMs`. */
const stream = z.object({ id: z.string(), atMs: z.number(), isUnused: z.boolean(), untilMs: z.number() });
/** Records of 0.6 have only the first two fields. */
const stored = z.object({ atMs: z.number(), isReset: z.boolean(), streams: z.array(stream).optional() });
export type PragmaRecord = Required<z.infer<typeof stored>> & { streams: z.infer<typeof stream>[] };

export type PragmaEvent =
  | { readonly kind: 'set'; readonly stream: string; readonly replaces?: string | undefined }
  | { readonly kind: 'write'; readonly stream: string }
  /** A `DROP TABLE` was refused. Its retry must not cascade either. */
  | { readonly kind: 'refusal' }
  /** Without `stream`, it comes from one that has not set the PRAGMA. */
  | { readonly kind: 'reset'; readonly stream?: string | undefined };
export type TimedEvent = PragmaEvent & { readonly atMs: number };

export interface PragmaStatus {
  /** `unused`: a stream has set it within ten minutes and written nothing since, so it is meant for the statements of other streams. */
  readonly state: 'unused' | 'doubtful' | 'default';
  /** Whether it was set within ten minutes, and no stream has reset it since. */
  readonly isLatest: boolean;
  /** Whether it was set within 24 hours, whatever followed. */
  readonly wasSent: boolean;
}

export function parseRecord(value: string | undefined): PragmaRecord | null {
  if (value === undefined) return null;
  const { atMs, isReset, streams } = stored.parse(JSON.parse(value));
  const unknown = { id: '', atMs, isUnused: false, untilMs: atMs + rememberedMs };
  return { atMs, isReset, streams: streams ?? [unknown] };
}

export function statusOf(record: PragmaRecord | null, nowMs: number): PragmaStatus {
  const { atMs = -Infinity, isReset = true, streams = [] } = record ?? {};
  const isUnused = streams.some((one) => one.isUnused && nowMs - one.atMs < recentMs);
  const isDoubtful = streams.some(({ untilMs }) => nowMs < untilMs);
  return {
    state: isUnused ? 'unused' : isDoubtful ? 'doubtful' : 'default',
    isLatest: !isReset && nowMs - atMs < recentMs,
    wasSent: nowMs - atMs < rememberedMs,
  };
}

export const isWorthStoring = ({ kind, atMs }: TimedEvent, nowMs: number): boolean =>
  nowMs - atMs <= (kind === 'refusal' ? rememberedMs : recentMs);

/** Idempotent, because a write whose response was lost is retried. */
export function withEvent(record: PragmaRecord | null, event: TimedEvent): PragmaRecord | null {
  const { atMs } = event;
  const streams = record?.streams.filter(({ untilMs }) => atMs < untilMs) ?? [];
  if (event.kind === 'refusal') {
    const untilMs = Math.max(atMs + rememberedMs, streams.find(({ id }) => id === refusalId)?.untilMs ?? 0);
    // Tools send `ON` after a failure. A reset leaves later entries alone, so this one is dated at its end.
    const refusal = { id: refusalId, atMs: untilMs, isUnused: false, untilMs };
    return {
      atMs: 0,
      isReset: true,
      ...record,
      streams: [...streams.filter(({ id }) => id !== refusalId), refusal],
    };
  }
  const others = streams.filter(({ id }) => id !== event.stream);
  if (event.kind === 'reset') {
    // A later PRAGMA may have overtaken this event.
    const left = others.map((one) =>
      one.atMs > atMs ? one : { ...one, isUnused: false, untilMs: Math.min(one.untilMs, atMs + recentMs) },
    );
    return record && { atMs: record.atMs, isReset: record.isReset || record.atMs <= atMs, streams: left };
  }
  const isUnused = event.kind === 'set';
  if (isUnused && others.length < streams.length) return record;
  const own = { id: event.stream, atMs, isUnused, untilMs: atMs + (isUnused ? rememberedMs : recentMs) };
  const all = [...others.filter(({ id }) => !isUnused || id !== event.replaces), own];
  while (all.length > streamsMax) {
    // The two oldest become one that no stream owns, so their doubt remains.
    const oldest = all.splice(0, 2);
    const untilMs = Math.max(...oldest.map((one) => one.untilMs));
    all.unshift({ id: '', atMs: Math.max(atMs, ...oldest.map((one) => one.atMs)), isUnused: false, untilMs });
  }
  return isUnused || record === null ? { atMs, isReset: false, streams: all } : { ...record, streams: all };
}
