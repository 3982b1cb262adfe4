/** The membership port, which `swim-adapter.ts` implements with `@cluster/swim`. */
import type { Address } from '@cluster/core';
import type { MembershipEvent, NodeState } from '../../base/types.ts';

/** A member of the gossip pool. */
export interface MemberView {
  readonly id: string;
  readonly address: Address;
  readonly state: Exclude<NodeState, 'Joining'>;
  readonly incarnation: number;
  readonly tags: Readonly<Record<string, string>>;
  /** Milliseconds since it was last heard of. */
  readonly silentMs: number;
}

/** A membership event. */
export interface MembershipChange {
  readonly type: MembershipEvent['type'] | 'Overflow';
  readonly member: MemberView | null;
}

export interface MetadataView {
  readonly nodeId: string;
  readonly key: string;
  /** Null: deleted, or the node was forgotten. */
  readonly value: string | null;
}

/** One key-value map per node, written only by that node and replicated to all by gossip. */
export interface MetadataComponent {
  set(key: string, value: string): void;
  /** False when the key was not there. */
  delete(key: string): boolean;
  get(key: string, nodeId: string): string | undefined;
  entries(nodeId: string): ReadonlyMap<string, string>;
  onChange(listener: (change: MetadataView) => void): void;
}

export interface PingTrain {
  readonly sent: number;
  /** The round-trip time of each reply. */
  readonly roundTripsMs: readonly number[];
}

/** The membership port. */
export interface MembershipPort {
  readonly metadata: MetadataComponent;
  readonly address: Address;
  self(): MemberView;
  /** All known members, this node included. */
  members(): readonly MemberView[];
  /** One member. Use it where `members()` would make the cost of an event grow with the cluster. */
  member(nodeId: string): MemberView | undefined;
  /** Resolves to the number of seeds that answered; rejects when none did. */
  join(seeds: readonly string[], signal: AbortSignal): Promise<number>;
  /** The member has proved by its certificate that it gossips at this address, which replaces the known one immediately. */
  vouch(nodeId: string, address: Address): void;
  /** The member may be down: it is probed next. */
  probeNext(nodeId: string): void;
  /** Forgets a member that is dead or has left, because it will not come back. A seed is no longer redialed, unless `redial` is set. */
  forget(nodeId: string, options?: { readonly redial: boolean }): void;
  /** Leaves these members out of the list and of the events, as if they had been reaped. Replaces the previous set. */
  hide(nodeIds: readonly string[]): void;
  /** Replaces one tag of this node, and gossips the change. Null removes it. */
  setTag(name: string, value: string | null): void;
  /** Calls the listener when other nodes know this node at another address. */
  onKnownElsewhere(listener: () => void): void;
  onEvent(listener: (change: MembershipChange) => void): void;
  /** Sends several datagrams, which the member answers one by one. */
  ping(nodeId: string, options: { readonly count: number; readonly timeoutMs: number }): Promise<PingTrain>;
  /** Time since the last datagram that came directly from the member; null: none has come. */
  heardMsAgo(nodeId: string): number | null;
  leave(): Promise<void>;
  stop(): Promise<void>;
  metrics(): Readonly<Record<string, number>>;
}
