/**
 * Ties a caller's client session to its Raft group.
 *
 * Raft identifies a session by the log index that opened it, and every group counts from 1. A session that is used in the wrong group could
 * therefore meet another one of the same owner, and get its cached results: writes would be acknowledged without being applied.
 *
 * So the ID that a caller gets for a shard's session is *qualified*: above all log indexes, and shifted by the group. Its owner has a suffix,
 * so that a plain index does not match it. A node's own session has a suffix for the same reason. Log entries keep the plain index. Sessions of
 * the main group, and those that were opened before 0.8, have plain IDs and owners.
 */
import { boundOwner } from '../../messaging/session-owner.ts';

/** The indexes of a restored log follow the clock up to here, which leaves no separate bits for the group. */
const indexes = 2 ** 52;
/** Two sessions of different groups have the same ID only if their indexes differ by an exact multiple of this. */
const groupStep = 2 ** 36;

/** The owner of the session in which a replica numbers its own writes. */
export const internalOwner = (identity: string): string => boundOwner(identity, 'own');

/** The owner of a session with a qualified ID. */
export const qualifiedOwner = (identity: string): string => boundOwner(identity, 'shard');

export const isQualified = (clientId: number): boolean => clientId >= indexes;

export const qualifiedId = (index: number, group: number): number =>
  indexes + ((index + group * groupStep) % indexes);

/** The log index of a session, if it belongs to this group. */
export const sessionIndex = (clientId: number, group: number): number =>
  isQualified(clientId) ? (clientId - group * groupStep) % indexes : clientId;

/** For an ID that this group does not know: whether another group explains that better than a restore. It only selects the error. */
export const isOfOtherGroup = (clientId: number, group: number, appliedIndex: number): boolean =>
  isQualified(clientId) &&
  (group === 0 || (appliedIndex < groupStep && sessionIndex(clientId, group) >= groupStep));
