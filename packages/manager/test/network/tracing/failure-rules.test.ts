import type { StateDefinition } from '@cluster/core/internal';
import { definitionOf, failureRulesOf, findFailureRule } from '@cluster/core/support';
import * as leases from '@cluster/leases/machines';
import * as sessions from '@cluster/sessions/machines';
import * as transactions from '@cluster/transactions/machines';
import { expect, test } from 'vitest';
import type { AnyStateMachine } from 'xstate';
import * as manager from '../../../src/machines.ts';

/** The transitions that are not failures, as `EVENT` or `state:EVENT`. Any other one needs a rule in the `failures()` of its machine. */
const routine: Readonly<Record<string, string>> = {
  'leases.failover': 'NONE_ORPHANED, after exclusivePeriod, ALL_ACKNOWLEDGED, BALANCED',
  // LOST: another node took over, as after every leader election.
  'leases.election': 'WANTED, CLAIMED, UNWANTED, LOADED, LOST',
  'leases.lock':
    'WRITTEN, RELEASED, writing:LEASE_ENDED, cancelling:FAILED, cancelling:LEASE_ENDED, FIRST_IN_QUEUE, ERA_RAISED, waiting:LEASE_ENDED, waiting:REMOVED, requeuing:REMOVED, requeuing:LEASE_ENDED, releasing:REMOVED, releasing:LEASE_ENDED',
  // CANCELLED: the call is rejected.
  'leases.once': 'WON, REFUSED, CANCELLED, WON_BY_OTHER, after backoff',
  // CLAIM_FAILED, LOST: its claim records them.
  'leases.singleton':
    'ACQUIRED, CLAIM_FAILED, STOP, RETURNED, LOST, aborting:THREW, after backoff, stopping:THREW, RELEASED',
  'leases.suspicion': 'COMMITTED, REFUSED',
  'leases.nodeLease': 'NEEDED, ACQUIRED, RELEASED, HEARTBEAT_ACKED, releasing:ENDED',
  'leases.fencingFloor': 'FLOOR_SET, ERA_READ, WRITTEN, after retryPause',
  'transactions.coordinator':
    'PREPARE, ABORT, ALL_YES, DECIDED, ALL_ACKNOWLEDGED, committing:LEASE_LOST, aborting:LEASE_LOST, aborting:DEADLINE',
  'transactions.interactive':
    'LOCK_NEEDED, COMMIT, ROLLBACK, LOCK_GRANTED, STATEMENT_FAILED, after catchUpDelay, CONFIRMED, SEALED, APPLIED, committing:REJECTED, committing:ABORT',
  'transactions.participant': 'PREPARED, ABORTED, COMMITTED, DONE',
  // LOCK_FAILED, CONFLICT: the transaction that fails records it.
  'transactions.writeQueue':
    'REQUESTED, LOCK_ACQUIRED, LOCK_FAILED, CONTENDED, after keepTime, DRAINED, after lockTimeout, CONFLICT, after timeSlice, COMMIT_DELAYED, GROUP_COMPLETE, after commitDelay',
  // BLOCKED: a drain waits for its moves, and `status()` shows why.
  'manager.drain': 'RECORDED, PASSED, BLOCKED, after retry',
  // CONFIGURATION_CHANGED: the voters are counted again.
  'manager.removal':
    'REQUESTED, SHARDS_LEFT, LOSS_DECLARED, DRAINED, SUCCESSOR_SETTLED, PLACEMENT_CONFIRMED, WITHDRAWN, ROSTER_LEFT, MAIN_GROUP_LEFT, CONFIGURATION_CHANGED, BACKOFF_ENDED, MOVES_ENDED, REVOKED, RECORDED',
  'manager.leavePermits': 'ELECTED, PERMIT_REQUESTED, DEPOSED, after earlierPermitsExpire',
  // DENIED, LEADER_MISSING: retried, and the last reason is recorded when the wait times out.
  'manager.leave':
    'LEAVE_REQUESTED, DRAIN_REQUESTED, PERMITTED, WAIVED, LEADER_MISSING, DENIED, after retry, CALLS_FINISHED, after permitTtl, SESSIONS_DRAINED, LEADERSHIP_TRANSFERRED, LEASE_RELEASED, ANNOUNCED',
  'manager.commandVersion': 'UPGRADE_POSSIBLE, VERSION_REPORTED',
  'manager.catalogue': 'SETTLED, UNSETTLED, SURVEYED, FETCHED, CONFIRMED, after retry',
  'manager.comparison': 'CHECK_DUE, MEMBERS_REPORTED, STEP_APPLIED, after pause, after settle',
  // REFUSED: the replica is kept, and the attempt is repeated. UNPROVABLE: setting it aside logs an error.
  'manager.deletion':
    'SUSPECTED, DISMISSED, after backoff, DRY_RUN_PASSED, CLOSED, CONFIRMED, UNPROVABLE, REFUSED, REOPENED, DELETED',
  // SEEDS_FAILED: the attempt is repeated, and `manager.lifecycle` records a failed join.
  'manager.discovery':
    'STARTED, CLOSING, MEMBERS_CHECKED, SEEDS_RESPONDED, SEEDS_FAILED, JOIN_REJECTED, after seedBackoff, VOTERS_OBSERVED, CONTACT_ENDED, after voterBackoff',
  'manager.divergence': 'MISMATCH, comparing:CHECKSUM_REPORTED, after poll',
  'manager.groupBootstrap': 'SETTLED, UNSETTLED, SURVEYED, CONFIRMED, after retry',
  // LOCK_FAILED, UNCONFIRMED: the attempt is repeated. FENCE_CHECKED: the coordinator records a refusal.
  'manager.generation':
    'SUSPECTED, after backoff, LOCKED, LOCK_FAILED, UNCONFIRMED, COMPARED, FENCE_CHECKED, DISCARDED, CLOSED, STOP_REQUESTED, RESUME_REQUESTED, after pauseTimeout, SET_ASIDE, DELETED, INSTALLED, OPENED, UNLOCKED',
  'manager.leaderBalance':
    'GROUPS_CHANGED, after poll, NO_SURPLUS, SURVEYED, OFFER_RETURNED, TRANSFERRED, after pause',
  // REFUSED: the sender's next message is verified again, as after any lost response.
  'manager.leaderGate': 'CONTACTED, PROVED, REFUSED, after retry',
  // STRANDED: `manager.deletion` sets the replica aside.
  'manager.lineage':
    'OPENED, CLOSED, ENDED, CHANGED, after recheck, CHECKED, STRANDED, after election, FLOOR_SENT',
  // REFUSED: the step is retried.
  'manager.move': 'SETTLED, STEP_DUE, OPENED, COMMITTED, VOTERS_RESPONDED, TRANSFERRED, REFUSED',
  'manager.planner':
    'ELECTED, DEPOSED, CHANGED, PLANNED, CONFIRMED, TARGETS_SENT, after progressPoll, after retry, after idlePoll',
  'manager.replicaProgress': 'EPOCH_BEGAN, DATA_REPLACED, BARRIER_PASSED, POLL_DUE, REPORTED',
  // PROMISE_REFUSED: contention during an ordinary start.
  'manager.bootstrap':
    'SURVEYED, PEER_REPORTED, after discoveryTimeout, PROMISE_REQUESTED, after settleTime, PROMISE_REFUSED, PROMISES_GRANTED, LOG_REPLACED, after pollInterval, after announcementTime, after gracePeriod',
  // SOURCE_UNSUPPORTED: a node of the previous release is skipped.
  'manager.watch': 'SOURCES_LISTED, PAGE_READ, SOURCE_UNSUPPORTED, ABANDONED, after backoff',
  'manager.tombstones': 'OUTDATED, ACKNOWLEDGED, after backoff',
  'manager.autopilot': 'OBSERVED, CHANGE_COMMITTED, after backoff',
  'manager.archive':
    'ELECTED, DEPOSED, RESUMED, COLLECTED, UPLOADED, ROUND_DUE, BASE_DUE, BASE_UPLOADED, PRUNED, CHECKED, after checkInterval, after interval, after roundBackoff, after baseBackoff',
  'manager.growth': 'OBSERVED, VERIFIED, SUCCEEDED, after backoff',
  'manager.lifecycle': 'START, JOIN, LEAVE, STOP, OPENED, MEMBER_SEEN, JOINED, LEFT, DRAINED, CLOSED',
  'manager.rollingRestart': 'STARTED, RESUMED, READY, DRAINED, RESTARTED, REJOINED, HEALTHY, after pause',
  'manager.shardRecovery':
    'CONFIRMED, PLANNED, HELD, REVOKED, FENCED, STAGED, PAUSED, STOPPED, CANCELLED, RECORDED, INSTALLED',
  'sessions.slot': 'OWNED, MOVED, MIGRATION_REQUESTED, CAUGHT_UP, MIGRATION_CANCELLED, DRAINED',
};

interface Transition {
  readonly event: string;
  readonly from: string;
  readonly to: string;
}

const transitionsOf = ({ states, transitions }: StateDefinition, from = ''): readonly Transition[] => [
  ...transitions.map(({ event, targets }) => ({ event, from, to: targets[0] ?? from })),
  ...states.flatMap((state) => transitionsOf(state, from === '' ? state.key : `${from}.${state.key}`)),
];

const all = new Set(
  [leases, sessions, transactions, manager].flatMap((one) => Object.values<AnyStateMachine>(one)),
);
const machines = [...all].map((machine) => ({
  id: machine.id,
  rules: failureRulesOf(machine) ?? [],
  transitions: transitionsOf(definitionOf(machine).root),
}));

test.each(machines)(
  'each transition of $id has a failure reason or is listed as routine',
  ({ id, rules, transitions }) => {
    const listed = new Set(routine[id]?.split(', '));
    const unexplained = transitions
      .filter((one) => findFailureRule(rules, one.event, one) === undefined)
      .filter(({ event, from }) => !listed.has(event) && !listed.has(`${from}:${event}`));
    expect(unexplained).toEqual([]);
  },
);

test.each(machines)('each failure reason of $id belongs to a transition', ({ rules, transitions }) => {
  const unused = rules.flatMap((rule) =>
    Object.keys(rule.on).filter(
      (event) =>
        !transitions.some((one) => one.event === event && findFailureRule(rules, event, one) === rule),
    ),
  );
  expect(unused).toEqual([]);
});
