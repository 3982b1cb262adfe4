/** The metrics of a replica. Gauges are updated after each write, each batch and each change of role. */
import type { Clock, Counter, Gauge, Histogram, Metrics } from '@cluster/core';
import type { RaftCore } from './core/raft-core.ts';
import type { Entry } from './core/types.ts';

export interface RaftMetrics {
  readonly elections: Counter;
  readonly term: Gauge;
  readonly isLeader: Gauge;
  readonly commitIndex: Gauge;
  readonly appliedIndex: Gauge;
  readonly lastIndex: Gauge;
  readonly pendingProposals: Gauge;
  readonly openSessions: Gauge;
  readonly proposals: Counter;
  readonly proposalsFailed: Counter;
  readonly reads: Counter;
  readonly readsFailed: Counter;
  readonly leaseReads: Counter;
  readonly messagesSent: Counter;
  readonly messagesReceived: Counter;
  readonly messagesRejected: (reason: string) => Counter;
  readonly leftOutTold: Counter;
  readonly entriesAppended: Counter;
  readonly bytesAppended: Counter;
  readonly logLosses: Counter;
  readonly snapshotFailures: Counter;
  readonly proposalMs: Histogram;
  readonly readMs: Histogram;
  readonly appendMs: Histogram;
  readonly flushMs: Histogram;
}

const silentMetrics: Metrics = {
  counter: () => ({ add: () => undefined }),
  gauge: () => ({ set: () => undefined }),
  histogram: () => ({ observe: () => undefined }),
};

export function raftMetrics(metrics: Metrics = silentMetrics, groupId = 0): RaftMetrics {
  const labels = { group: String(groupId) };
  const counter = (name: string, help: string): Counter => metrics.counter(name, { help, labels });
  const gauge = (name: string, help: string): Gauge => metrics.gauge(name, { help, labels });
  const histogram = (name: string, help: string): Histogram => metrics.histogram(name, { help, labels });
  return {
    elections: counter('raft_elections', 'Elections that this node has started.'),
    term: gauge('raft_term', 'The current Raft term of this node.'),
    isLeader: gauge('raft_is_leader', '1 while this node is the leader of its Raft group.'),
    commitIndex: gauge('raft_commit_index', 'Last index known to be committed.'),
    appliedIndex: gauge('raft_applied_index', 'Last index applied to the state machine.'),
    lastIndex: gauge('raft_last_index', 'Last index in the Raft log.'),
    pendingProposals: gauge('raft_pending_proposals', 'Proposals and reads in flight on this node.'),
    openSessions: gauge('raft_open_sessions', 'Open client sessions.'),
    proposals: counter('raft_proposals', 'Proposals submitted on this node.'),
    proposalsFailed: counter('raft_proposals_failed', 'Proposals submitted on this node that failed.'),
    reads: counter('raft_reads', 'Linearizable reads started on this node.'),
    leaseReads: counter('raft_lease_reads', 'Reads served from the leader lease.'),
    readsFailed: counter('raft_reads_failed', 'Linearizable reads started on this node that failed.'),
    messagesSent: counter('raft_messages_sent', 'Raft messages sent.'),
    messagesReceived: counter('raft_messages_received', 'Raft messages received, including invalid ones.'),
    messagesRejected: (reason) =>
      metrics.counter('raft_messages_rejected', {
        help: 'Raft messages rejected.',
        labels: { ...labels, reason },
      }),
    leftOutTold: counter(
      'raft_left_out_told',
      'Notices sent to candidates that are not in the committed configuration.',
    ),
    entriesAppended: counter('raft_entries_appended', 'Entries appended to the Raft log.'),
    bytesAppended: counter('raft_bytes_appended', 'Command bytes appended to the Raft log.'),
    logLosses: counter(
      'raft_log_losses',
      'Starts with a Raft log that was corrupt or had lost durable writes.',
    ),
    snapshotFailures: counter('raft_snapshot_failures', 'Snapshots and state machine flushes that failed.'),
    proposalMs: histogram(
      'raft_proposal_duration_ms',
      'Proposal latency on this node, from submission to result.',
    ),
    readMs: histogram(
      'raft_read_duration_ms',
      'Latency of linearizable reads on this node, until the read index is applied.',
    ),
    appendMs: histogram(
      'raft_append_duration_ms',
      'Commit latency on the leader (sampled, one append at a time).',
    ),
    flushMs: histogram(
      'raft_flush_duration_ms',
      'Latency of Raft log writes until they are durable, including queueing.',
    ),
  };
}

/** Keeps the metrics of one replica up to date. */
export class Meter {
  readonly #metrics: RaftMetrics;
  readonly #clock: Clock;
  #elections = 0;
  #leaseReads = 0;
  // Only one append at a time is measured. That is enough for a distribution, and needs no table.
  #timed: { readonly index: number; readonly startedMs: number } | null = null;

  constructor(metrics: RaftMetrics, clock: Clock) {
    this.#metrics = metrics;
    this.#clock = clock;
  }

  appended(entries: readonly Entry[], isLeader: boolean): void {
    const last = entries.at(-1);
    if (last === undefined) return;
    this.#metrics.entriesAppended.add(entries.length);
    const bytes = entries.reduce((sum, { kind, command }) => sum + (kind === 'noop' ? 0 : command.length), 0);
    this.#metrics.bytesAppended.add(bytes);
    if (isLeader) this.#timed ??= { index: last.index, startedMs: this.#clock.nowMs() };
  }

  update(core: RaftCore, pendingProposals: number): void {
    const metrics = this.#metrics;
    metrics.elections.add(core.electionsStarted - this.#elections);
    this.#elections = core.electionsStarted;
    metrics.leaseReads.add(core.leaseReads - this.#leaseReads);
    this.#leaseReads = core.leaseReads;
    metrics.term.set(core.currentTerm);
    metrics.isLeader.set(core.role === 'leader' ? 1 : 0);
    metrics.commitIndex.set(core.commitIndex);
    metrics.appliedIndex.set(core.appliedIndex);
    metrics.lastIndex.set(core.lastIndex);
    metrics.pendingProposals.set(pendingProposals);
    metrics.openSessions.set(core.openSessions);
    const timed = this.#timed;
    if (timed === null || (core.role === 'leader' && core.commitIndex < timed.index)) return;
    this.#timed = null;
    if (core.role === 'leader') metrics.appendMs.observe(this.#clock.nowMs() - timed.startedMs);
  }
}
