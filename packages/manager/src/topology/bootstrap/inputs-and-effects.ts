/** The inputs and effects of `BootstrapCore`. An `id` links an operation to its completion. */
import type { BootstrapEvent } from './bootstrap.machine.ts';
import type { LogClaim } from './log-claim.ts';
import type { ObservationChange } from './observation.ts';
import type { LogReport } from './precedence.ts';
import type { BootstrapState } from './survey.ts';

/** Every request carries the sender's report. With `participants` it also asks for a promise. */
export interface BootstrapRequest {
  readonly report: LogReport;
  readonly participants?: readonly string[] | undefined;
}

/** The responder's report, taken after it has acted on the request. */
export interface BootstrapResponse {
  readonly report: LogReport;
  readonly isPromised: boolean;
}

/** How a request to a peer has ended. `outdated`: the peer was refused for its release. */
export interface RequestResult {
  readonly peer: string;
  readonly status: 'responded' | 'outdated' | 'failed';
  readonly response: BootstrapResponse | null;
}

/** The voters of a log that replaces an empty one: this node, none, or those of the settings if they list this node. */
export type NewLog = 'alone' | 'waiting' | 'configured';

export type BootstrapInput =
  | Extract<BootstrapEvent, { type: 'MEMBERS_POLLED' | 'START_OVER_ANNOUNCED' | 'LOG_REPLACED' }>
  | { readonly type: 'OBSERVED'; readonly change: ObservationChange }
  | { readonly type: 'PEER_CONNECTED' | 'PEER_FORGOTTEN'; readonly peer: string }
  | { readonly type: 'ADDRESSES_CHANGED'; readonly addresses: BootstrapState['addresses'] }
  /** Must follow a survey, because the local log may have taken a write since the last one. */
  | { readonly type: 'REPORT_RECEIVED'; readonly report: LogReport }
  /** Must follow `REPORT_RECEIVED` for its report. */
  | ({ readonly type: 'REQUEST_RECEIVED'; readonly id: number } & BootstrapRequest)
  | ({ readonly type: 'POLL_RETURNED' | 'POLL_EVALUATED' } & RequestResult)
  | ({ readonly type: 'PROPOSAL_RETURNED'; readonly id: number } & RequestResult)
  | { readonly type: 'TALLY_DUE'; readonly id: number }
  | { readonly type: 'RETRY_DUE' }
  | { readonly type: 'STORED'; readonly id: number; readonly ok: boolean };

export type BootstrapEffect =
  /** After this step, survey again. Then hand the core the `next` inputs. */
  | { readonly type: 'observe'; readonly next: readonly BootstrapInput[] }
  | { readonly type: 'announce'; readonly claim: LogClaim }
  | { readonly type: 'poll'; readonly peer: string; readonly report: LogReport }
  /** Ask each participant for its promise. */
  | { readonly type: 'propose'; readonly id: number; readonly request: BootstrapRequest }
  | { readonly type: 'scheduleTally'; readonly id: number }
  | { readonly type: 'respond'; readonly id: number; readonly response: BootstrapResponse }
  | { readonly type: 'store'; readonly id: number; readonly state: BootstrapState }
  | { readonly type: 'replaceLog'; readonly as: NewLog; readonly term: number }
  | { readonly type: 'announceStartOver' | 'becomeNonMember' };
