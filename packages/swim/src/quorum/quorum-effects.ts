/** Inputs and effects of the quorum core. */
import type { PartitionEventType } from '../member.ts';
import type { LeaseAnswer } from './lease-ledger.ts';
import type { QuorumMessage } from './messages.ts';
import type { StandDownReason } from './partition.machine.ts';
import type { Roster, RosterChange } from './roster.ts';

export type { PartitionEventType } from '../member.ts';

/** An input of the core, as data. */
export type QuorumInput =
  | { readonly type: 'START'; readonly boot: string }
  | { readonly type: 'ROSTER'; readonly roster: Roster }
  /** The view of gossip: members on record that have not left, and those of them that are not dead. */
  | {
      readonly type: 'VIEW';
      readonly known: readonly string[];
      readonly alive: readonly string[];
      /** keep-majority: members on record that have left. */
      readonly left?: readonly string[];
      /** keep-majority: the detection bound for the members that still count. */
      readonly detectionMs?: number;
    }
  | { readonly type: 'MESSAGE'; readonly from: string; readonly message: QuorumMessage }
  | {
      readonly type: 'LEASE_ANSWERED';
      readonly boot: string;
      readonly askedAtMs: number;
      readonly without: readonly string[];
      /** Null when there was no response. */
      readonly answer: LeaseAnswer | null;
    }
  | { readonly type: 'PROPOSAL_SETTLED' }
  | { readonly type: 'REJOIN'; readonly boot: string };

/** An effect that the core requests, as data. */
export type QuorumEffect =
  | { readonly type: 'send'; readonly to: string; readonly message: QuorumMessage }
  | {
      readonly type: 'takeLease';
      readonly boot: string;
      readonly without: readonly string[];
      readonly askedAtMs: number;
    }
  | { readonly type: 'proposeRoster'; readonly change: RosterChange; readonly epoch: number }
  | {
      readonly type: 'report';
      readonly event: PartitionEventType;
      readonly side: readonly string[];
      readonly missing: readonly string[];
    }
  /** Refuse writes, release ownership, and come back with a new boot id (`REJOIN`). */
  | { readonly type: 'standDown'; readonly reason: StandDownReason }
  /** These members own nothing any more. Their ownership may be taken over under this fencing epoch; null without a lease. */
  | { readonly type: 'takeOver'; readonly names: readonly string[]; readonly epoch: number | null };
