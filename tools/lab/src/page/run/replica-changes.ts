/** The steps of replica moves, deletions, shard recoveries and node removals, in words. */
import type { TraceStep } from '@cluster/core';
import type { Finding } from './incidents/incident.ts';
import { brief } from './labels.ts';
import type { RunLog } from './run-log.ts';

type Fields = Readonly<Record<string, unknown>>;

/** By machine, and then by the state that a step enters, or by its former state and its input. `%` is the member concerned. */
const phrases: ReadonlyMap<string, string> = new Map(
  Object.entries({
    'manager.move': {
      opening: 'asks % to open a replica',
      'opening OPEN_FAILED': 'cancels the move',
      staging: 'adds % as a learner',
      'staging COMMITTED': 'has added a replica on %',
      promoting: 'waits for % to catch up',
      verifying: 'checks the voters that stay',
      transferring: 'transfers leadership to a voter that stays',
      removing: 'removes the replica on %',
      'removing COMMITTED': 'has removed the replica on %',
      waiting: 'postpones the move',
    },
    'manager.deletion': {
      waiting: 'keeps its replica for now',
      probing: 'asks whether its replica is still needed',
      closing: 'stops its replica',
      confirming: 'asks the leader to confirm the deletion',
      reopening: 'reopens its replica',
      deleting: 'deletes its replica',
      'deleting DELETED': 'has deleted its replica',
      unfinished: 'cannot remove the files of its deleted replica',
    },
    'manager.generation': {
      'locked.comparing': 'compares its replica with the catalogue',
      'locked.closing': 'stops its replica',
      'locked.settingAside': 'sets its replica aside',
      'locked.settingAside SET_ASIDE': 'has set its replica aside',
      'locked.installing': 'installs the new Raft log',
    },
    'manager.removal': {
      draining: 'waits for the drain of %',
      promoting: 'promotes a successor of %, if it needs one',
      confirmingPlacement: 'checks whether % needs a drain',
      withdrawing: 'checks the quorum without %',
      leavingQuorumRoster: 'removes % from the quorum roster',
      leavingMainGroup: 'removes % from the main group',
      backingOff: 'retries the removal of %, because the voters have changed',
      awaitingMoves: 'waits for % to leave its shards',
      revoking: 'revokes the certificates of %',
      recording: 'records the tombstone of %',
      'recording RECORDED': 'has removed %',
      idle: 'ends its attempt to remove %',
    },
    'manager.shardRecovery': {
      planning: 'checks the recovery plan',
      holding: 'holds the replicas before the entry to skip',
      revoking: 'revokes the unreachable hosts',
      fencing: 'sets the surviving replicas aside',
      staging: 'writes the new Raft log',
      preparing: 'writes the new Raft log',
      pausing: 'pauses the voters',
      stopping: 'sets the paused replicas aside',
      recording: 'records the new generation',
      installing: 'starts the new generation',
      'installing INSTALLED': 'has recovered the shard',
      idle: 'cancels the recovery',
    },
  }).flatMap(([machine, table]) =>
    Object.entries(table).map(([key, phrase]) => [`${machine} ${key}`, phrase] as const),
  ),
);

const memberIn = ({ input, effects }: TraceStep): unknown =>
  ([input, ...effects] as readonly Fields[]).find(({ nodeId }) => typeof nodeId === 'string')?.['nodeId'];

/** Undefined for a step of another machine. @param member is known from an earlier step. */
export function replicaChangeOf(step: TraceStep, member?: unknown): string | undefined {
  const { machine, from, to } = step.machines.findLast((one) => one.from !== one.to && one.from !== '') ?? {};
  const { type, problem, reason = problem } = step.input as Fields;
  const phrase = phrases.get(`${machine} ${from} ${String(type)}`) ?? phrases.get(`${machine} ${to}`);
  const text = phrase?.replace('%', () => brief(memberIn(step) ?? member ?? 'that node'));
  return text !== undefined && typeof reason === 'string' ? `${text}: ${brief(reason, 200)}` : text;
}

const results: ReadonlySet<string> = new Set(['COMMITTED', 'OPEN_FAILED', 'DELETED', 'INSTALLED']);

/** The replicas that were added, removed, deleted or recovered, in order of time. */
export function replicaChangesOf(log: RunLog): readonly Finding[] {
  const members = new Map<string, unknown>();
  return log.steps.flatMap((step, index) => {
    const [, group] = /^(?:move|deletion|shardRecovery):(\d+)$/.exec(step.core) ?? [];
    if (group === undefined) return [];
    const key = `${step.node}\n${step.core}`;
    members.set(key, memberIn(step) ?? members.get(key));
    const text = results.has(step.input.type) ? replicaChangeOf(step, members.get(key)) : undefined;
    return text === undefined
      ? []
      : { index, text: `${log.groups.nameOf(`raft:${group}`)}: ${brief(step.node)} ${text}` };
  });
}
