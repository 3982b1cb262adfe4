/**
 * Computes the slot of a session, by FNV-1a over the UTF-16 units of its id. This must never change, because all nodes and clients must
 * agree.
 */
import { slotCount } from './slot-record.ts';

/** UTF-16 units of a session's id. */
export const sessionIdLengthMax = 256;

/** @param count a power of two. */
export function slotOf(sessionId: string, count = slotCount): number {
  let hash = 0x811c9dc5;
  for (let i = 0; i < sessionId.length; i++) {
    hash = Math.imul(hash ^ sessionId.charCodeAt(i), 0x01000193);
  }
  // The low bits of FNV-1a are the weaker ones, so the high half is folded in.
  return ((hash >>> 16) ^ hash) & (count - 1);
}
