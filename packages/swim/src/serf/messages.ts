/** Serf's decoded messages. They travel in memberlist's user messages, and in the user state of a push/pull. */
import type { Address } from '@cluster/core';

/** The member is about to leave, or an operator declares that a failed member has left. */
export interface LeaveIntent {
  readonly type: 'leave';
  readonly lTime: number;
  readonly node: string;
}

export interface JoinIntent {
  readonly type: 'join';
  readonly lTime: number;
  readonly node: string;
}

export interface EventMessage {
  readonly type: 'event';
  readonly lTime: number;
  readonly name: string;
  readonly payload: Uint8Array;
  /** Whether a receiver may keep only the latest event of this name. */
  readonly coalesce: boolean;
}

/** Selects members for a query. All filters of the query must match. */
export type QueryFilter =
  | { readonly kind: 'nodes'; readonly nodes: readonly string[] }
  | { readonly kind: 'tag'; readonly tag: string; readonly pattern: string };

/** A query: its content, its recipients and its timeout. */
export interface QueryRequest {
  readonly name: string;
  readonly payload: Uint8Array;
  readonly filters: readonly QueryFilter[];
  readonly acks: boolean;
  /** Number of other members that also relay each response. */
  readonly relayFactor: number;
  /** Null for the default, which depends on the size of the pool. */
  readonly timeoutMs: number | null;
}

export interface QueryMessage extends QueryRequest {
  readonly type: 'query';
  readonly lTime: number;
  readonly id: number;
  /** The address for responses. */
  readonly address: Address;
  readonly sourceNode: string;
  readonly noBroadcast: boolean;
  readonly timeoutMs: number;
}

export interface ResponseMessage {
  readonly type: 'response';
  readonly lTime: number;
  readonly id: number;
  readonly from: string;
  /** Whether this only acknowledges that the query has arrived. */
  readonly ack: boolean;
  readonly payload: Uint8Array;
}

/** A message that the receiver forwards unchanged. */
export interface RelayMessage {
  readonly type: 'relay';
  readonly to: Address;
  readonly node: string;
  readonly payload: Uint8Array;
}

export type SerfMessage =
  | LeaveIntent
  | JoinIntent
  | EventMessage
  | QueryMessage
  | ResponseMessage
  | RelayMessage;

export interface EventsOfTime {
  readonly lTime: number;
  readonly events: readonly { readonly name: string; readonly payload: Uint8Array }[];
}

/** One side's half of Serf's part in a push/pull. */
export interface SerfState {
  readonly lTime: number;
  readonly statusLTimes: readonly (readonly [node: string, lTime: number])[];
  readonly left: readonly string[];
  readonly eventLTime: number;
  readonly events: readonly EventsOfTime[];
  readonly queryLTime: number;
}
