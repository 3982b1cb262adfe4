/** Turns the records of a push/pull into claims. */
import type { Alive, Claim, PeerRecord } from './messages.ts';

// Members in one process share decoded records. They then share the claim as well, which is encoded once.
const aliveClaims = new WeakMap<PeerRecord, Alive>();

/**
 * The claim that a peer's record makes. A member that is dead for the peer becomes only suspect here: the peer may have been wrong
 * or partitioned, and the accused member can refute.
 *
 * Deviation: memberlist accuses in the name of the member that reads the record. After a partition, many members read the same list
 * concurrently. They would count as independent accusers, and all suspicions would expire before the refutations arrive. None of
 * these readers has probed the accused, so the accusation carries the name of the accused itself: it counts once, however often it
 * is repeated.
 */
export function claimOf(record: PeerRecord): Claim {
  const { name: node, incarnation, state } = record;
  switch (state) {
    case 'alive': {
      let claim = aliveClaims.get(record);
      if (claim === undefined) {
        const { address, meta, vsn } = record;
        claim = { type: 'alive', incarnation, node, address, meta, vsn };
        aliveClaims.set(record, claim);
      }
      return claim;
    }
    case 'left':
      return { type: 'dead', incarnation, node, from: node };
    case 'suspect':
    case 'dead':
      return { type: 'suspect', incarnation, node, from: node };
  }
}
