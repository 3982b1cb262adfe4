/**
 * Detects which peers expect responses in the format of our earlier releases.
 *
 * In memberlist, only the side that dials a stream writes the pool's label. Our earlier releases also wrote it before responses, and
 * refused responses without it. The current release accepts both, and responds to memberlist without the label. During a rolling
 * upgrade, the old members still need the label, so this member must recognize them. No message names the release, but the contents
 * of a push/pull show it.
 */
import type { PeerRecord, PushPull } from '../core/messages.ts';
import { decodeTags, metadataTag } from './meta.ts';
import { eventSlots } from './serf.ts';

// Serf's default size of the event buffer. Serf sends all its slots, also the empty ones.
const serfSlots = 512;

/** Whether a member runs this software, by its tags. Members without metadata cannot be recognized. */
export const isOurs = ({ meta }: Pick<PeerRecord, 'meta'>): boolean => metadataTag in decodeTags(meta);

/** Whether the sender of this push/pull expects the label before the response. */
export function expectsLabel({ members, userState }: PushPull): boolean {
  const slots = eventSlots(userState);
  if (slots?.some((isEmpty) => isEmpty)) return false;
  if (slots !== null && slots.length < serfSlots) return true;
  // Our members put themselves first. memberlist's order is random, so a wrong guess here is corrected by a later exchange.
  const [first] = members;
  return first !== undefined && isOurs(first);
}
