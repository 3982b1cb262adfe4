/** Inputs and effects of the membership core. */
import type { Address } from '@cluster/core';
import type { MemberEventType, SavedPeer } from '../member.ts';
import type { Message, PeerRecord, Ping, PushPull, RejectReason } from './messages.ts';

/** The kind of an upper-layer broadcast. Intents are sent before queries, and queries before events. */
export type UserRank = 'intent' | 'query' | 'event';

/** An input of the core, as data. */
export type SwimInput =
  /** The sockets are bound at `address`. Incarnations up to `reserved` are on disk and may be used. */
  | {
      readonly type: 'START';
      readonly address: Address;
      readonly incarnation: number;
      readonly reserved: number;
    }
  | {
      readonly type: 'PACKET';
      readonly from: Address;
      readonly messages: readonly Message[];
      /** Why the packet, or parts of it, could not be read. */
      readonly rejected: readonly RejectReason[];
    }
  | { readonly type: 'JOIN'; readonly join: number; readonly seeds: readonly Address[] }
  | { readonly type: 'JOIN_ABORTED'; readonly join: number }
  /** A peer has opened a push/pull; `stream` carries the response. */
  | {
      readonly type: 'EXCHANGE_ASKED';
      readonly stream: number;
      readonly from: Address;
      readonly content: PushPull;
    }
  | { readonly type: 'EXCHANGE_ANSWERED'; readonly exchange: number; readonly content: PushPull }
  | {
      readonly type: 'EXCHANGE_FAILED';
      readonly exchange: number;
      readonly code: string;
      readonly reason: string;
    }
  | { readonly type: 'STREAM_PING'; readonly stream: number; readonly ping: Ping }
  | { readonly type: 'STREAM_PING_ANSWERED'; readonly seqNo: number }
  | { readonly type: 'STREAM_REJECTED'; readonly from: Address; readonly reason: RejectReason }
  /** Members to add to the table without gossip: see `SwimEngine.introduce`. */
  | { readonly type: 'INTRODUCED'; readonly members: readonly PeerRecord[] }
  /** The application has proof that a member is at this address. */
  | { readonly type: 'VOUCHED'; readonly name: string; readonly address: Address }
  /** This member is removed. With `redial`, it is still redialed if it is a seed. */
  | { readonly type: 'FORGOTTEN'; readonly name: string; readonly redial?: boolean }
  /** The application has a reason to doubt that this member is alive. */
  | { readonly type: 'DOUBTED'; readonly name: string }
  /** Members known before the last restart. `hasLeft`: this member left before it, and stays out until it is given seeds. */
  | { readonly type: 'MEMBERS_RESTORED'; readonly peers: readonly SavedPeer[]; readonly hasLeft?: boolean }
  /** The result of the effect `resolveSeeds`. */
  | { readonly type: 'SEEDS_RESOLVED'; readonly seeds: readonly Address[] }
  /** The addresses of a join, without our own. */
  | { readonly type: 'SEEDS_GIVEN'; readonly seeds: readonly Address[] }
  /** The result of the effect `resolveSeedNames`. */
  | { readonly type: 'SEED_NAMES_RESOLVED'; readonly seeds: readonly Address[] }
  | { readonly type: 'TAGS_SET'; readonly meta: Uint8Array }
  | { readonly type: 'INCARNATION_STORED'; readonly reserved: number }
  /** The upper layer broadcasts a payload to all members. */
  | {
      readonly type: 'USER_BROADCAST';
      readonly rank: UserRank;
      /** A newer one of the same rank and name replaces it. */
      readonly name: string;
      readonly payload: Uint8Array;
      /** Starts a gossip round now, instead of waiting for the next one. */
      readonly isUrgent?: boolean;
    }
  /** The upper layer sets the payload of every ack. */
  | { readonly type: 'ACK_PAYLOAD_SET'; readonly payload: Uint8Array }
  /** The upper layer sends a payload to one member. */
  | { readonly type: 'USER_SEND'; readonly to: Address; readonly payload: Uint8Array }
  /** The upper layer knows that a member did not die, but left. */
  | { readonly type: 'DECLARED_LEFT'; readonly name: string }
  /** The upper layer needs a push/pull before the next periodic one. */
  | { readonly type: 'SYNC_REQUESTED' }
  | { readonly type: 'LEAVE' }
  | { readonly type: 'STOP' };

/** Why a seed could not be joined. */
export interface SeedFailure {
  readonly seed: Address;
  readonly code: string;
  readonly reason: string;
}

/** A row of the member table as data. */
export interface MemberRecord extends Omit<PeerRecord, 'vsn'> {
  readonly lastSeenMs: number;
  readonly stateChangedMs: number;
}

/** An effect that the core requests, as data. */
export type SwimEffect =
  /** Send one packet. The messages fit into it. */
  | {
      readonly type: 'send';
      readonly to: Address;
      readonly messages: readonly Message[];
      readonly checksum: boolean;
    }
  | {
      readonly type: 'startExchange';
      readonly exchange: number;
      readonly to: Address;
      readonly join: boolean;
      readonly members: readonly PeerRecord[];
    }
  | { readonly type: 'cancelExchange'; readonly exchange: number }
  | {
      readonly type: 'answerExchange';
      readonly stream: number;
      readonly join: boolean;
      readonly members: readonly PeerRecord[];
    }
  | { readonly type: 'refuseStream'; readonly stream: number; readonly reason: RejectReason }
  | { readonly type: 'streamPing'; readonly to: Address; readonly ping: Ping }
  | { readonly type: 'answerStreamPing'; readonly stream: number; readonly seqNo: number }
  | { readonly type: 'notify'; readonly notice: MemberEventType; readonly member: MemberRecord }
  | { readonly type: 'storeIncarnation'; readonly reserve: number }
  | {
      readonly type: 'joinFinished';
      readonly join: number;
      readonly reached: number;
      readonly failures: readonly SeedFailure[];
      readonly aborted: boolean;
    }
  /** This member has left, or another join is in progress. */
  | { readonly type: 'joinRefused'; readonly join: number; readonly hasLeft: boolean }
  /** This member is back in its pool, through a member that it knew before the restart. */
  | { readonly type: 'rejoined' }
  /** All other members are gone. Resolve the seeds of our last join again. */
  | { readonly type: 'resolveSeeds' }
  /** A seed is absent. Resolve the seeds that are host names again. */
  | { readonly type: 'resolveSeedNames' }
  /** Other members have our name on record at another address, possibly our own from before a restart. */
  | { readonly type: 'knownElsewhere'; readonly address: Address }
  /** Another process responds under our name at this address. */
  | { readonly type: 'rivalAnswered'; readonly address: Address }
  | { readonly type: 'leaveFinished' }
  | {
      readonly type: 'deliverUserState';
      readonly state: Uint8Array;
      /** Whether this exchange is a join, by the peer or by us. */
      readonly join: boolean;
      /** Whether we join the peer's pool, through a seed or through a member known before a restart. */
      readonly isOurs: boolean;
    }
  | { readonly type: 'deliverUserMessage'; readonly payload: Uint8Array; readonly from: Address }
  | { readonly type: 'countRejected'; readonly channel: 'packets' | 'streams'; readonly reason: RejectReason }
  | {
      readonly type: 'countProbe';
      readonly target: string;
      readonly outcome: 'answered' | 'only_stream' | 'failed';
      readonly roundTripMs: number | null;
      /** The payload of the ack. */
      readonly payload: Uint8Array;
    }
  | { readonly type: 'countRefutation' }
  | { readonly type: 'countDroppedBroadcast' };
