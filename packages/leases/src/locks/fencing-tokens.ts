/**
 * A fencing token is an era and the revision of a claim. Revisions restart with each control store, so a later store needs a later era.
 * The era starts as the store's creation time in seconds, and `FencingFloor` raises it where that is not enough.
 */
import type { formatRecord, RecordOf } from '../store/keys.ts';

/** No store makes this many commits in a second. */
const revisionsPerEra = 2 ** 20;

export const tokenOf = (era: number, revision: number): number => era * revisionsPerEra + revision;

/** The first era in which all tokens exceed this one. */
export const eraAbove = (token: number): number => Math.floor(token / revisionsPerEra) + 1;

/** The era of the tokens that a store grants now. */
export const currentEra = ({ era, fenceEra }: RecordOf<typeof formatRecord>): number => fenceEra ?? era;
