/** Bugs that the product has had. Each is reintroduced by reverting its fix in the bundle. */
import type { Patch } from './build.ts';
import { invariants } from './invariants.ts';
import type { Action, Plan } from './plan.ts';

export interface ClusterMutant {
  readonly name: string;
  readonly patches: readonly Patch[];
  /** It shows as a violation of one of these. */
  readonly breaks: readonly string[];
  /** Whether a seed draws what the bug needs. A search skips the others. */
  readonly needs: (plan: Plan) => boolean;
}

/** Makes the function or method whose declaration starts with `head` begin with this statement. */
export const prepend = (file: string, head: string, statement: string): Patch => ({
  file,
  find: new RegExp(String.raw`^\s*(?:export )?(?:async )?${head}\([\s\S]*?\)(?::.*)? \{$`, 'm'),
  replace: `$& ${statement};`,
});

const startsWith = ({ rounds }: Plan, action: Action, times = 1): boolean =>
  (rounds[0]?.actions.filter((one) => one === action).length ?? 0) >= times;

const endsWith = ({ rounds }: Plan, action: Action): boolean => rounds.at(-1)?.actions[0] === action;

const isQuiet = ({ rounds }: Plan): boolean => rounds[0]?.test !== 'nemesis';

export const clusterMutants: Readonly<Record<string, ClusterMutant>> = {
  failedLogForgotten: {
    name: 'a failed Raft log is announced as no log, so the other nodes bootstrap an empty cluster',
    patches: [
      prepend(
        'bootstrap/cluster-usage.ts',
        'localLog',
        'if (this.#options.replicas.failure !== null) return null',
      ),
      prepend('bootstrap/survey.ts', 'function lostVoters', 'return []'),
    ],
    breaks: [invariants.dataKept],
    needs: (plan) => startsWith(plan, 'failDisks') && plan.form === 'unset' && !plan.sealsBootstrap,
  },
  emptyClusterWins: {
    name: 'three empty nodes fence a smaller cluster with data',
    patches: [
      prepend('bootstrap/cluster-usage.ts', '#usage', "if (arguments[0].voters.length > 1) return 'some'"),
    ],
    breaks: [invariants.strangerHarmless, invariants.dataKept],
    needs: (plan) => startsWith(plan, 'startEmptyCluster') && plan.voters === 1,
  },
  stagingWins: {
    name: 'a restored cluster can fence its source',
    patches: [prepend('bootstrap/precedence.ts', 'function isRestoreOf', 'return false')],
    breaks: [invariants.strangerHarmless, invariants.recovers],
    needs: (plan) => startsWith(plan, 'restoreStaging') && plan.voters === 1,
  },
  backupsMixed: {
    name: 'voters that were restored from different backups accept each other',
    patches: [prepend('core/storage-identity.ts', 'get origin', 'return 0')],
    breaks: [invariants.serializable, invariants.backupConsistent],
    needs: (plan) => startsWith(plan, 'restoreWrongBackup') && plan.voters === 3,
  },
  readyWithoutVote: {
    name: 'a voter on a new disk is ready and counts for survives() before it has its data and its vote',
    patches: [
      prepend('health/checks/raft.ts', 'function voteChecks', 'return []'),
      {
        file: 'replication/fault-tolerance.ts',
        find: "replicaIn(reports.get(id), group)?.state === 'voting'",
        replace: 'reports.has(id)',
      },
    ],
    breaks: [invariants.available, invariants.recovers, invariants.tolerant],
    needs: (plan) => startsWith(plan, 'replaceDisk', 2) && plan.voters === 3 && plan.isAged,
  },
  controlStoreIgnored: {
    name: 'survives() counts only the voters of the main group',
    patches: [
      {
        file: 'replication/fault-tolerance.ts',
        find: '[...groups].flatMap',
        replace: '[mainGroupName].flatMap',
      },
    ],
    breaks: [invariants.tolerant],
    needs: (plan) => plan.killsEarly && plan.form === 'alone' && plan.workloads.includes('locks'),
  },
  recoveryNotAdvised: {
    name: 'the status advises waiting where only `cluster recover` helps',
    patches: [prepend('health/survival.ts', 'function recoveryAdvice', 'return null')],
    breaks: [invariants.recovers],
    needs: (plan) => startsWith(plan, 'wipeQuorum') && plan.voters === 3,
  },
  corruptPageAdopted: {
    name: 'a database whose checksums are outdated is trusted although healthy replicas exist',
    patches: [prepend('divergence/unverified-replica.ts', 'function verdictOn', "return 'accept'")],
    breaks: [invariants.serializable],
    needs: (plan) => startsWith(plan, 'corruptDatabase') && plan.voters === 3 && plan.shards === 0,
  },
  leaversNotReplaced: {
    name: 'a voter that has left is not replaced while the next one waits to leave',
    patches: [prepend('leave/leave-permits.ts', 'get isBlocking', 'return false')],
    breaks: [invariants.available],
    needs: (plan) =>
      startsWith(plan, 'scaleIn', 2) &&
      isQuiet(plan) &&
      plan.form === 'expect' &&
      plan.voters === 3 &&
      plan.leaveQuorumWaitMs > 0 &&
      plan.replaceAfterMs > plan.leaveQuorumWaitMs,
  },
  removedBeforePromotion: {
    name: 'adding one node and removing another passes through two voters',
    patches: [
      prepend('voters/autopilot.ts', 'function successorOf', 'return null'),
      { file: 'voters/autopilot-engine.ts', find: /surplus: \d+/, replace: 'surplus: 0' },
    ],
    breaks: [invariants.votersKept],
    needs: (plan) =>
      startsWith(plan, 'moveNode') && isQuiet(plan) && plan.form === 'expect' && plan.voters === 3,
  },
  searchEnded: {
    name: 'after all voters have left and restarted, nodes do not find each other again',
    patches: [prepend('bootstrap/rejoin.ts', 'refresh', 'return')],
    breaks: [invariants.recovers],
    needs: (plan) =>
      startsWith(plan, 'restartAll') &&
      isQuiet(plan) &&
      plan.nodes > plan.voters &&
      plan.leaveQuorumWaitMs === 0,
  },
  seedNotRedialed: {
    name: 'a redeployed seed without seeds of its own stays alone',
    patches: [prepend('core/redial.ts', '#learn', 'return')],
    breaks: [invariants.seedRejoins],
    needs: ({ stateless }) =>
      stateless?.redeploys.some(({ isGraceful, node }) => isGraceful && node === 0) === true,
  },
  neverStartsOver: {
    name: 'an unused cluster stays unready after a majority has restarted without disks',
    patches: [prepend('bootstrap/census-poll.ts', 'refresh', 'return')],
    breaks: [invariants.recovers],
    needs: ({ stateless }) => stateless?.losesMajority === true && stateless.use === 'nothing',
  },
  usedClusterStartsOver: {
    name: 'a cluster starts over although it has granted locks',
    patches: [prepend('bootstrap/cluster-usage.ts', 'isUsed', 'return false')],
    breaks: [invariants.dataKept],
    needs: ({ stateless }) => stateless?.losesMajority === true && stateless.use === 'locks',
  },
  indexesReused: {
    name: 'a restored log uses the indexes of its source again',
    patches: [prepend('core/index-jump.ts', 'get firstEntry', 'return null')],
    breaks: [invariants.positionsUnique, invariants.feedComplete, invariants.serializable, invariants.serves],
    needs: (plan) => startsWith(plan, 'restoreTwice'),
  },
  startingSeemsOld: {
    name: 'a starting node rejects requests as a node of an older release does',
    patches: [{ file: 'src/open-node.ts', find: 'isStarting = true', replace: 'isStarting = false' }],
    breaks: [invariants.sameRelease],
    needs: (plan) => startsWith(plan, 'restoreTwice'),
  },
  foundersGuessed: {
    name: 'each node derives the founders of the control store from its own view',
    patches: [
      { file: 'replication/raft-groups.ts', find: 'isEmpty ? ofEmptyLog : ofStoredLog', replace: 'derived' },
      prepend(
        'replication/raft-groups.ts',
        '#derivedVoters',
        'if (this.#voters?.length === 0) return data.status().voters',
      ),
    ],
    breaks: [invariants.oneHolder, invariants.runsOnce],
    needs: (plan) =>
      startsWith(plan, 'resetControlStore') && plan.form === 'grown' && plan.workloads.includes('locks'),
  },
  shardsNotRecovered: {
    name: '`cluster recover` drops the shards',
    patches: [{ file: 'node/recovery-plan.ts', find: 'shards ?? stored', replace: 'shards ?? []' }],
    breaks: [invariants.recoveryComplete, invariants.recovers],
    needs: (plan) => startsWith(plan, 'loseQuorum') && plan.voters === 3 && plan.shards > 0,
  },
  sessionsUnbound: {
    name: 'processes with one certificate share a write session after its ID was issued again',
    patches: [{ file: 'messaging/session-owner.ts', find: /#\$\{uniqueId\}/, replace: '#0' }],
    breaks: [invariants.ownResult, invariants.serializable],
    needs: (plan) => endsWith(plan, 'putBackColdCopies') || endsWith(plan, 'bootstrapAgain'),
  },
  rollbackRejected: {
    name: 'a spare rejects the control store forever after cold copies were put back',
    patches: [{ file: 'coordination/open-coordination.ts', find: /followsRollback: .*/, replace: '' }],
    breaks: [invariants.available, invariants.serves],
    needs: (plan) => endsWith(plan, 'putBackColdCopies') && plan.workloads.includes('locks'),
  },
  lockOutlivesVoters: {
    name: 'a spare keeps its lock when all stateless voters restart',
    patches: [prepend('coordination/stateless-voters.ts', 'function watchStatelessVoters', 'return')],
    breaks: [invariants.oneHolder],
    needs: ({ stateless }) =>
      stateless?.use === 'locks' &&
      stateless.form === 'expect' &&
      stateless.nodes > 3 &&
      !stateless.losesMajority,
  },
  formerVoterBlocks: {
    name: 'after a recovery, the leader keeps promoting a spare that has the old Raft log',
    patches: [
      prepend('bootstrap/survey.ts', 'function hasForeignLog', 'return false'),
      prepend('voters/catch-up.ts', 'failuresOf', 'return 0'),
    ],
    breaks: [invariants.votersRestored],
    needs: (plan) => endsWith(plan, 'recoverBesideFormerVoter'),
  },
  electionsResetDowntime: {
    name: 'every election restarts the replacement timer',
    patches: [prepend('voters/downtimes.ts', 'update', 'if (!hasLed) this.#down.clear()')],
    breaks: [invariants.votersRestored],
    needs: (plan) => endsWith(plan, 'loseVoterDuringElections'),
  },
  revokedNodeListed: {
    name: 'a removed and revoked node stays listed while it gossips',
    patches: [prepend('removals/removals.ts', '#isRevoked', 'return false')],
    breaks: [invariants.membersAgree],
    needs: (plan) => endsWith(plan, 'removeRevoked') && plan.voters === 3,
  },
  reapedWithoutLeaving: {
    name: 'a revoked node is reaped without `Left`',
    patches: [
      { file: 'membership/swim-adapter.ts', find: 'reported.get(member.id) !== final', replace: 'false' },
    ],
    breaks: [invariants.goneBeforeReaped],
    needs: (plan) => endsWith(plan, 'removeRevoked') && plan.voters === 3,
  },
  revocationNotNamed: {
    name: '`addNode` reports a revoked node as unknown',
    patches: [prepend('reconfiguration/new-node.ts', 'function refuseIfRevoked', 'return')],
    breaks: [invariants.revocationNamed],
    needs: (plan) => endsWith(plan, 'removeRevoked') && plan.voters === 3,
  },
  addressIgnored: {
    name: '`addNode` ignores the address of a node that has not joined',
    patches: [prepend('reconfiguration/new-node.ts', 'function joinIfUnlisted', 'return')],
    breaks: [invariants.addedByAddress],
    needs: (plan) => endsWith(plan, 'bootRemovedMachine') && plan.voters === 3,
  },
  successorDisplaced: {
    name: 'the later of two processes wins, although its storage was removed',
    patches: [prepend('removals/namesakes.ts', 'admissionOf', "return 'admit'")],
    breaks: [invariants.successorKept],
    needs: (plan) => endsWith(plan, 'bootRemovedMachine') && plan.voters === 3,
  },
  deliveriesForgotten: {
    name: 'tombstones are sent again to every peer whose connection has been idle',
    patches: [
      { file: 'removals/tombstone-store.ts', find: 'bootId === undefined', replace: 'true' },
      prepend(
        'removals/tombstone-store.ts',
        '#isRecipient',
        'return this.#options.messenger.isConnected(peer)',
      ),
    ],
    breaks: [invariants.idleStaysIdle],
    needs: (plan) => endsWith(plan, 'messageAfterRemoval'),
  },
  cutOffSpareReady: {
    name: 'a spare on the minority side stays ready',
    patches: [{ file: 'health/checks/quorum.ts', find: 'check(hasLeader,', replace: 'check(true,' }],
    breaks: [invariants.unreadyWhenCutOff],
    needs: (plan) => startsWith(plan, 'cutOffMinority') && plan.voters === 3 && plan.nodes > 3,
  },
};
