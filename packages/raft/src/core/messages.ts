/** The messages between the nodes of a group (thesis figures 3.1, 3.8, 5.3). All of them are plain data. */
import type { Draft, Entry, SnapshotId, Verdict } from './types.ts';

/** Requests a vote. With `pre`, `term` is the term in which the sender would campaign, and the receiver does not adopt it. */
export interface VoteRequest {
  readonly type: 'voteRequest';
  readonly term: number;
  readonly pre: boolean;
  /**
   * The current leader asked the sender to campaign. Nodes that still hear from this leader may vote for the sender anyway (thesis
   * 3.10).
   */
  readonly invited?: true;
  /** The sender's log may lack committed entries that it has acknowledged (see `truncated-log.ts`). */
  readonly isIncomplete?: true;
  readonly lastIndex: number;
  readonly lastTerm: number;
}
/** A granted pre-vote carries the term that was asked for. Every other response carries the sender's own term. */
export interface VoteResponse {
  readonly type: 'voteResponse';
  readonly term: number;
  readonly pre: boolean;
  readonly granted: boolean;
}
/** Carries entries from the leader to a follower. Without entries it is a heartbeat. */
export interface Append {
  readonly type: 'append';
  readonly term: number;
  readonly prevIndex: number;
  readonly prevTerm: number;
  readonly commit: number;
  readonly entries: readonly Entry[];
}
/** The sender's log matches the leader's log up to `match`, and these entries are durable at the sender. */
export interface AppendAccepted {
  readonly type: 'appendAccepted';
  readonly term: number;
  readonly match: number;
}
/**
 * The sender's log has no entry that matches `rejected`. The hint is the sender's last entry that could agree with the
 * leader's log (thesis 3.5).
 */
export interface AppendRejected {
  readonly type: 'appendRejected';
  readonly term: number;
  readonly rejected: number;
  readonly hintIndex: number;
  readonly hintTerm: number;
}
/** Tells a follower the commit index when there are no entries to send. It is never answered. */
export interface Commit {
  readonly type: 'commit';
  readonly term: number;
  readonly commit: number;
}
export interface ForwardedDraft extends Draft {
  /** Increases with every proposal that the sender makes between its start and its next restart. */
  readonly ref: number;
}
/**
 * Proposals for the leader of `term`. `boot` differs after each restart of the sender. A message without drafts says that
 * the sender understands `proposedAll`.
 */
export interface Propose {
  readonly type: 'propose';
  readonly term: number;
  readonly boot: number;
  readonly drafts: readonly ForwardedDraft[];
}
export interface Proposed {
  readonly type: 'proposed';
  readonly term: number;
  readonly boot: number;
  readonly ref: number;
  /** The term of the `propose` message that this answers. */
  readonly asked: number;
  readonly verdict: Verdict;
}
/** The results of many forwarded proposals that the leader has applied. It means the same as a `proposed` for each. */
export interface ProposedAll {
  readonly type: 'proposedAll';
  readonly term: number;
  readonly boot: number;
  readonly applied: readonly AppliedProposal[];
}
export interface AppliedProposal {
  readonly ref: number;
  readonly verdict: Extract<Verdict, { readonly status: 'applied' }>;
}

/** Asks whether the sender still leads in `term`. A read waits until a majority has confirmed it (thesis 6.4). */
export interface Confirm {
  readonly type: 'confirm';
  readonly term: number;
  readonly round: number;
}
/** The response to `confirm`. A later term than the request's means that the leader has been replaced. */
export interface Confirmed {
  readonly type: 'confirmed';
  readonly term: number;
  readonly round: number;
}
/** Asks the leader of `term` for its commit index. One request serves all reads that wait at the sender. */
export interface ReadRequest {
  readonly type: 'readRequest';
  readonly term: number;
  readonly boot: number;
  readonly request: number;
}
/** Everything that was acknowledged before the request was made is at `index` or before it. */
export interface ReadAnswer {
  readonly type: 'readAnswer';
  readonly term: number;
  readonly boot: number;
  readonly request: number;
  readonly index: number;
}

/** Leadership transfer: the receiver has the whole log, and campaigns immediately (thesis 3.10). */
export interface TimeoutNow {
  readonly type: 'timeoutNow';
  readonly term: number;
}

/**
 * Tells a candidate that it is not a member any more.
 *
 * The log is committed up to `index`, an entry of `indexTerm`, and the configuration that is committed there does not
 * name the candidate. Without this message a removed node that was never told of its removal would ask for votes
 * forever (thesis 4.2.3).
 */
export interface LeftOut {
  readonly type: 'leftOut';
  readonly term: number;
  readonly index: number;
  readonly indexTerm: number;
}

/** A snapshot chunk (thesis 5.1). Without bytes it is a heartbeat, and polls how much the follower has received. */
export interface SnapshotPiece {
  readonly type: 'snapshotPiece';
  readonly term: number;
  readonly snapshot: SnapshotId;
  readonly offset: number;
  readonly bytes: Uint8Array;
}
/** How a follower responds to a snapshot chunk. */
export const snapshotStatuses = ['more', 'done', 'refused', 'busy'] as const;
/**
 * Answers `snapshotPiece`.
 *
 * `more`: continue at `offset`. `done`: the follower's log holds what the snapshot covers, or begins after it.
 * `refused`: the received bytes do not match the snapshot's checksum. `busy`: the follower took nothing, and the leader
 * should try again later.
 */
export interface SnapshotAnswer {
  readonly type: 'snapshotAnswer';
  readonly term: number;
  /** The last index that the snapshot covers. */
  readonly index: number;
  readonly offset: number;
  readonly status: (typeof snapshotStatuses)[number];
}

/** The sender's state machine is corrupt. It needs a snapshot that covers at least `index`, although it has the log. */
export interface SnapshotRequest {
  readonly type: 'snapshotRequest';
  readonly term: number;
  readonly index: number;
}

/** Carries only its label (see `Label`), and belongs to no term. With `asks` the receiver responds with its own `hello`. */
export interface Hello {
  readonly type: 'hello';
  readonly term: 0;
  readonly asks: boolean;
}

/**
 * Tells the members that the group is idle, and that the leader's next message may take `forMs`. A node responds if it knows the log
 * to be committed up to `commit`. Releases that do not know this message ignore it.
 */
export interface Rest {
  readonly type: 'rest';
  readonly term: number;
  readonly round: number;
  readonly commit: number;
  readonly forMs: number;
}
/** The response to `rest`. */
export interface Rested {
  readonly type: 'rested';
  readonly term: number;
  readonly round: number;
}
/** Ends quiescence: the sender needs the leader, so all members expect heartbeats from now on. */
export interface Wake {
  readonly type: 'wake';
  readonly term: number;
}

/** All messages between replicas. */
export type RaftMessage =
  | VoteRequest
  | VoteResponse
  | Append
  | AppendAccepted
  | AppendRejected
  | Commit
  | Propose
  | Proposed
  | ProposedAll
  | Confirm
  | Confirmed
  | ReadRequest
  | ReadAnswer
  | TimeoutNow
  | SnapshotPiece
  | SnapshotAnswer
  | SnapshotRequest
  | LeftOut
  | Hello
  | Rest
  | Rested
  | Wake;
