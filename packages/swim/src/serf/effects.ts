/** Inputs and effects of the Serf core. */
import type { Address } from '@cluster/core';
import type { UserRank } from '../core/effects.ts';
import type { MemberEventType } from '../member.ts';
import type { RefusedFilter } from './filters.ts';
import type { Coordinate } from './vivaldi.ts';
import type { EventMessage, QueryMessage, QueryRequest, SerfMessage, SerfState } from './messages.ts';

/** An input of the core, as data. */
export type SerfInput =
  | { readonly type: 'START'; readonly address: Address }
  /** A membership event. */
  | {
      readonly type: 'MEMBER';
      readonly notice: MemberEventType;
      readonly name: string;
      readonly address: Address;
    }
  /** A received message. `bytes` are its encoding, which is forwarded unchanged. */
  | { readonly type: 'HEARD'; readonly message: SerfMessage; readonly bytes: Uint8Array }
  /** The Serf state of a push/pull. `isJoin`: it comes from a seed that we join, whose past events are not for us. */
  | { readonly type: 'STATE_HEARD'; readonly state: SerfState; readonly isJoin: boolean }
  | { readonly type: 'JOINED' }
  /** A ping was acked, and the ack carried the other member's coordinate. */
  | {
      readonly type: 'MEASURED';
      readonly name: string;
      readonly coordinate: Coordinate;
      readonly roundTripMs: number;
    }
  /** Another process responds under our name at another address. */
  | { readonly type: 'CONFLICT_DETECTED' }
  | { readonly type: 'VOTE_COUNTED'; readonly voters: number; readonly votes: number; readonly ours: number }
  | { readonly type: 'TAGS_SET'; readonly tags: Readonly<Record<string, string>> }
  | ({ readonly type: 'SEND_EVENT' } & Omit<EventMessage, 'type' | 'lTime'>)
  | ({ readonly type: 'ASK'; readonly query: string } & QueryRequest)
  | { readonly type: 'CANCEL_QUERY'; readonly query: string }
  | { readonly type: 'ANSWER'; readonly to: QueryMessage; readonly payload: Uint8Array }
  | { readonly type: 'LEAVE' };

/** An effect that the core requests, as data. */
export type SerfEffect =
  | {
      readonly type: 'broadcast';
      readonly rank: UserRank;
      /** A newer broadcast of the same name replaces it. */
      readonly name: string;
      readonly payload: Uint8Array;
      /** Is sent now, and not only with the next gossip round. */
      readonly isUrgent?: boolean;
    }
  | { readonly type: 'sendTo'; readonly to: Address; readonly payload: Uint8Array }
  | ({ readonly type: 'deliverEvent' } & Omit<EventMessage, 'type'>)
  /** At least this many events can no longer be delivered here. */
  | { readonly type: 'eventsMissed'; readonly count: number }
  /** A received query has a filter that cannot be compiled, so it is unknown whether the query is for this member. */
  | {
      readonly type: 'refuseFilter';
      readonly query: string;
      readonly from: string;
      readonly filter: RefusedFilter;
    }
  /** A query for this member, which may respond until `deadlineMs`. */
  | { readonly type: 'deliverQuery'; readonly message: QueryMessage; readonly deadlineMs: number }
  | {
      readonly type: 'deliverResponse';
      readonly query: string;
      readonly from: string;
      readonly ack: boolean;
      readonly payload: Uint8Array;
    }
  | { readonly type: 'queryFinished'; readonly query: string }
  /** Query the pool for the address that it has recorded for our name. Results in VOTE_COUNTED. */
  | { readonly type: 'askForVotes' }
  /** Most members have our name on record at another address. */
  | { readonly type: 'nameLost' }
  | { readonly type: 'declareLeft'; readonly member: string }
  /** Our new coordinate, which our acks carry from now on. */
  | { readonly type: 'coordinateMoved'; readonly coordinate: Coordinate }
  /** The leave intent has been announced, so membership may leave now. */
  | { readonly type: 'leaveAnnounced' }
  | {
      readonly type: 'countRefused';
      readonly reason: 'lamport' | 'too_large' | 'late' | 'coordinate';
    };
