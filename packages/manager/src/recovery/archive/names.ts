/**
 * The names of an archive's objects. They hold all that listing, resuming and retention need, so those read no object.
 *
 *     <timeline>/log/<id>_<time>_<progress>_<previous id>_<base id>_<flags>_<parts>   an increment
 *     <timeline>/base/<id>_<time>_<parts>                                             the manifest of a base
 *     <timeline>/parts/<id>.<n>                                                       what precedes either, from 0
 *     <timeline>/expired/<sequence>                                                   retention deletes all below it
 *
 * An ID is a sequence number and a random suffix. Decision 0062 has the reasons.
 */
import type { Prng } from '@cluster/core';

/** One round of the uploader. */
export interface IncrementName {
  readonly id: string;
  /** The point has no write that began after this time. It increases along a chain, unless a clock is set back. */
  readonly timeMs: number;
  /** The number of entries that the cluster has applied since the chain began. It orders branches without a clock. */
  readonly progress: number;
  /** Null for the first increment of a timeline. */
  readonly previous: string | null;
  /** The complete base that this point is restored from; null if there is none yet, so that it is not restorable. */
  readonly base: string | null;
  /** Whether every cross-shard transaction is whole at this point. */
  readonly isOneCut: boolean;
  /** Whether some group does not continue where `previous` has ended. */
  readonly isAfterGap: boolean;
  readonly parts: number;
}

/** A complete base. Its sequence number is that of the first increment that may have entries after it. */
export interface BaseName {
  readonly id: string;
  readonly timeMs: number;
  readonly parts: number;
}

export type ObjectName = { readonly timeline: string; readonly sequence: number } & (
  | { readonly kind: 'increment'; readonly increment: IncrementName }
  | { readonly kind: 'base'; readonly base: BaseName }
  | { readonly kind: 'part'; readonly id: string; readonly part: number }
  | { readonly kind: 'expired' }
);

const sequenceDigits = 10;
export const padded = (sequence: number): string => String(sequence).padStart(sequenceDigits, '0');

export const sequenceOf = (id: string): number => Number(id.slice(0, sequenceDigits));

export const drawId = (sequence: number, prng: Pick<Prng, 'u32'>): string =>
  `${padded(sequence)}-${[prng.u32(), prng.u32()].map((word) => word.toString(16).padStart(8, '0')).join('')}`;

export function incrementObject(timeline: string, name: IncrementName): string {
  const flags = `${name.isOneCut ? 'c' : 't'}${name.isAfterGap ? 'g' : ''}`;
  const fields = [name.id, name.timeMs, name.progress, name.previous ?? 0, name.base ?? 0, flags, name.parts];
  return `${timeline}/log/${fields.join('_')}`;
}

export const baseObject = (timeline: string, { id, timeMs, parts }: BaseName): string =>
  `${timeline}/base/${id}_${timeMs}_${parts}`;

export const partObject = (timeline: string, id: string, part: number): string =>
  `${timeline}/parts/${id}.${part}`;

export const expiredObject = (timeline: string, sequence: number): string =>
  `${timeline}/expired/${padded(sequence)}`;

const idForm = String.raw`\d{10}-[\da-f]{16}`;
const count = String.raw`(0|[1-9]\d{0,15})`;
const forms: Readonly<Record<string, RegExp>> = {
  log: new RegExp(`^(${idForm})_${count}_${count}_(${idForm}|0)_(${idForm}|0)_([ct]g?)_${count}$`),
  base: new RegExp(`^(${idForm})_${count}_${count}$`),
  parts: new RegExp(`^(${idForm})\\.${count}$`),
  expired: /^(\d{10})$/,
};

export const isPointId = (text: string): boolean => new RegExp(`^${idForm}$`).test(text);

/** @returns null for an object that is not ours. */
export function parseName(name: string): ObjectName | null {
  const [, timeline = '', directory = '', file = ''] =
    /^([\w-]+)\/(log|base|parts|expired)\/([^/]+)$/.exec(name) ?? [];
  const [, id, ...fields] = forms[directory]?.exec(file) ?? [];
  if (id === undefined) return null;
  const sequence = sequenceOf(id);
  if (directory === 'expired') return { timeline, sequence, kind: 'expired' };
  if (directory === 'parts') return { timeline, sequence, kind: 'part', id, part: Number(fields[0]) };
  const [timeMs, parts] = [Number(fields[0]), Number(fields.at(-1))];
  if (timeMs > 8.64e15) return null;
  if (directory === 'base') return { timeline, sequence, kind: 'base', base: { id, timeMs, parts } };
  const [, progress, previous = '0', base = '0', flags = ''] = fields;
  if (sequenceOf(previous) >= sequence) return null;
  const increment = {
    id,
    timeMs,
    progress: Number(progress),
    previous: previous === '0' ? null : previous,
    base: base === '0' ? null : base,
    isOneCut: flags.startsWith('c'),
    isAfterGap: flags.endsWith('g'),
    parts,
  };
  return { timeline, sequence, kind: 'increment', increment };
}
