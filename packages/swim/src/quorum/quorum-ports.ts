/** The ports of quorum. */
import type { AnyLogger, Clock, Done, Metrics, Tracer } from '@cluster/core';
import type { Member } from '../member.ts';
import type { LeaseAnswer, LeaseRequest } from './lease-ledger.ts';
import type { StandDownReason } from './partition.machine.ts';
import type { RosterPort } from './roster.ts';

export type { PartitionHappening } from '../member.ts';

/** Messages between the members of the roster. `from` must be authenticated; the transport takes it from the peer's certificate. */
export interface QuorumChannel {
  send(to: string, bytes: Uint8Array): void;
  onMessage(receive: (from: string, bytes: Uint8Array) => void): void;
}

/** The coordinator that grants the lease. Its state is a `LeaseLedger`. A failed request counts as no response. */
export interface LeasePort {
  take(request: LeaseRequest, done: Done<LeaseAnswer>): void;
}

/** The gossip view, which `SwimEngine` implements. It decides only under keep-majority, and which side requests the lease. */
export interface MembershipView {
  members(): readonly Pick<Member, 'name' | 'state'>[];
  onEvent(listener: () => void): () => void;
  /**
   * The longest time that a minority of a pool of this size needs to declare the majority dead. Without `stabilityMs`,
   * keep-majority waits this long for each missing member. Default: the bound for the default gossip timings.
   */
  detectionBoundMs?(members: number): number;
}

/** The application's part, which acts on the decisions. */
export interface QuorumOwner {
  /** Refuse writes, release ownership, then call `rejoin` with a new boot id. */
  standDown(reason: StandDownReason): void;
  /**
   * These members own nothing any more, and their ownership may be taken over. May be called again for the same members.
   * @param names in alphabetical order.
   * @param epoch fencing epoch of the lease, to be sent with every action under it; null without a lease.
   */
  takeOver?(names: readonly string[], epoch: number | null): void;
}

/** The ports of a `QuorumEngine`. */
export interface QuorumPorts {
  readonly clock: Clock;
  /** The boot ID: unique for each start or rejoin of this node. */
  readonly boot: string;
  readonly owner: QuorumOwner;
  /** Required by all strategies but keep-majority. */
  readonly roster?: RosterPort | undefined;
  /** Required by the strategies that count grants. */
  readonly channel?: QuorumChannel | undefined;
  /** Required by lease-majority. */
  readonly lease?: LeasePort | undefined;
  /** Required by lease-majority and keep-majority. */
  readonly membership?: MembershipView | undefined;
  readonly logger?: AnyLogger | undefined;
  readonly metrics?: Metrics | undefined;
  readonly tracer?: Tracer | undefined;
}
