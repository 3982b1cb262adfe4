/** Members and their events, as applications and other packages see them. */
import type { Address } from '@cluster/core';
import type { Coalescing } from '@cluster/core/support';
import type { Tags } from './wire/meta.ts';

/** The state of a member, in the local view. */
export type MemberState = 'Alive' | 'Suspect' | 'Dead' | 'Left';

/** A member of the pool, as this one knows it. */
export interface Member {
  readonly name: string;
  /** Gossip address, as the member advertises it. */
  readonly address: Address;
  readonly state: MemberState;
  readonly incarnation: number;
  readonly tags: Tags;
  /** Monotonic time of the last sign of life that reached this member. */
  readonly lastSeenMs: number;
  readonly stateChangedMs: number;
}

/** A member as it is saved for the next start. */
export interface SavedPeer {
  readonly name: string;
  readonly address: Address;
  /** False when the member had failed. */
  readonly alive: boolean;
}

/**
 * - `Joined`: the member is new, or is back after it died or left.
 * - `Updated`: its tags or address changed, or it has refuted a suspicion: `member.state` is `Alive` again.
 * - `Suspect`, `Dead`, `Left`: it has this state now. `Reaped`: it was forgotten.
 * - `Conflict`: another process uses the member's name at another address; `member` is the one that stays on record.
 */
export type MemberEventType = 'Joined' | 'Updated' | 'Suspect' | 'Dead' | 'Left' | 'Reaped' | 'Conflict';

/** A membership change. */
export interface MemberHappening {
  readonly type: MemberEventType;
  readonly member: Member;
  readonly atMs: number;
  /** In a `Conflict` about this member itself: the pool has decided for the other process, and this member has stopped. */
  readonly lost?: boolean | undefined;
}

/** At least `dropped` events were lost: this consumer was too slow, or user events never reached this member. Resynchronise your state. */
export interface Overflow {
  readonly type: 'Overflow';
  readonly member: null;
  readonly dropped: number;
  readonly atMs: number;
}

/** An event that a member sent with `sendEvent`, this one included, or that a Serf agent sent. */
export interface UserEvent {
  readonly type: 'UserEvent';
  readonly member: null;
  readonly name: string;
  readonly payload: Uint8Array;
  /** Lamport time: an event sent after another was received has a later one. */
  readonly lTime: number;
  /** Whether only the latest event of this name matters, as the sender says. */
  readonly coalesce: boolean;
  readonly atMs: number;
}

/**
 * - `PartitionDetected`: members of the roster are missing. `PartitionHealed`: no member is missing any more.
 * - `QuorumLost`, `QuorumRegained`: whether this node may act for the cluster.
 */
export type PartitionEventType = 'PartitionDetected' | 'PartitionHealed' | 'QuorumLost' | 'QuorumRegained';

/** A change of partition or quorum state. */
export interface PartitionHappening {
  readonly type: PartitionEventType;
  readonly member: null;
  /** Members of the roster on this side, this node included. */
  readonly side: readonly string[];
  /** Members of the roster that are missing. */
  readonly missing: readonly string[];
  readonly atMs: number;
}

/**
 * All events of membership, as one stream. While an event waits for its reader, a later one may replace it:
 * - `Updated` and `Suspect`, by anything later about the same member: it carries the latest record;
 * - `Conflict`, by a later one about the same name, unless it says who has `lost`;
 * - `PartitionDetected`, by a later one, with the sides as they are;
 * - a user's event sent with `coalesce`, by a later one of its name.
 *
 * `Joined`, `Dead`, `Left`, `Reaped`, `PartitionHealed`, `QuorumLost` and `QuorumRegained` always arrive, each in its order.
 */
export type MembershipEvent = MemberHappening | PartitionHappening | UserEvent | Overflow;

/** Which waiting events an event replaces: see {@link MembershipEvent}. */
export function coalescing(event: MembershipEvent): Coalescing {
  switch (event.type) {
    case 'Updated':
    case 'Suspect':
      return replaceable(`member/${event.member.name}`);
    case 'Joined':
    case 'Dead':
    case 'Left':
    case 'Reaped':
      return { replaces: `member/${event.member.name}` };
    case 'Conflict':
      return event.lost ? {} : replaceable(`conflict/${event.member.name}`);
    case 'PartitionDetected':
      return replaceable('partition');
    case 'UserEvent':
      return event.coalesce ? replaceable(`user/${event.name}`) : {};
    case 'PartitionHealed':
    case 'QuorumLost':
    case 'QuorumRegained':
    case 'Overflow':
      return {};
  }
}

const replaceable = (name: string): Coalescing => ({ replaces: name, as: name });
