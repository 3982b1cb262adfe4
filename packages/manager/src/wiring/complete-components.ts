/**
 * The released component types have optional members, because a program may implement the types of an earlier release. They are filled in
 * here, once, so that the features can rely on every member.
 */
import { complete } from '@cluster/core/support';
import { EventLoopWatch } from '../base/event-loop-watch.ts';
import type { LocalLogsComponent } from '../topology/bootstrap/ports.ts';
import { closeEach, type Closers } from './closing.ts';
import type { Components } from './components.ts';
import type { CompleteContext, NodeContext } from '../base/context.ts';
import type {
  CoordinationComponent,
  CoordinationPort,
  RevocationsComponent,
} from '../replication/coordination/ports.ts';
import { managerError, type ManagerErrorCode } from '../base/errors.ts';
import type { PathsComponent, PathsPort } from '../operations/health/ports.ts';
import type { MembershipComponent, MembershipPort } from '../network/membership/ports.ts';
import type { BalancerComponent, BalancerPort } from '../data/queries/ports.ts';
import { completeStatus } from '../replication/complete-status.ts';
import { mainGroup, shardsIn } from '../replication/durable-state.ts';
import { noShardHost } from '../replication/hosting/ports.ts';
import type { CompleteLog, LogComponent } from '../replication/ports.ts';
import { emptyCatalogue } from '../replication/catalogue/ports.ts';

export interface NodeComponents extends Required<
  Pick<
    Components,
    | 'catalogue'
    | 'datacenterOf'
    | 'releaseProblemOf'
    | 'foundingProblem'
    | 'leftMembers'
    | 'markDraining'
    | 'markStarted'
    | 'messenger'
    | 'namesakes'
    | 'quorum'
    | 'raftChannel'
    | 'release'
    | 'serveBackups'
    | 'shardHost'
    | 'targets'
    | 'tombstones'
  >
> {
  readonly membership: MembershipPort;
  readonly balancer: BalancerPort;
  readonly paths: PathsPort;
  /** The Raft logs of the main group and the shards, in that order; none on a gateway. */
  readonly logs: ReadonlyMap<number, CompleteLog>;
  /** The Raft log of `quorum`. Bootstrap may replace it. */
  readonly quorumLog: () => CompleteLog | undefined;
  readonly localLogs: LocalLogsComponent | null;
  readonly coordination: CoordinationPort | null;
  readonly revocations: RevocationsComponent | null;
}

type Fallbacks<T> = Required<Pick<T, { [K in keyof T]-?: object extends Pick<T, K> ? K : never }[keyof T]>>;

const ignore = (): void => undefined;
const unsupported = (code: ManagerErrorCode, problem: string) => (): never => {
  throw managerError(code, problem);
};
/** A component is wrapped only once, because features recognise a Raft log by its identity. */
const wrappers = new WeakMap<object, object>();

/** Our own adapters are complete, and are returned as they are. A copy of any other component would lose its private fields and getters. */
function withFallbacks<T extends object>(
  given: T,
  fallbacks: Fallbacks<T>,
  overrides?: Partial<T>,
): Required<T> {
  if (!overrides && Object.keys(fallbacks).every((name) => Reflect.get(given, name) !== undefined))
    return given as Required<T>;
  const get = (_target: object, name: string): unknown => {
    const member: unknown =
      overrides?.[name as keyof T] ?? Reflect.get(given, name) ?? Reflect.get(fallbacks, name);
    return typeof member === 'function' ? member.bind(given) : member;
  };
  if (!wrappers.has(given)) wrappers.set(given, new Proxy({}, { get }));
  return wrappers.get(given) as Required<T>;
}

export function completeLog(log: LogComponent): CompleteLog {
  if ('isComplete' in log) return log as CompleteLog;
  const fallbacks: Fallbacks<LogComponent> = {
    submit: (command, options, done) => void complete(() => log.propose(command, options), done),
    releaseResults: async () => undefined,
    position: () => log.status(),
    applyAtOnce: ignore,
    onProgress: () => null,
    failCalls: ignore,
    hasFailed: () => false,
    hasUnappliedCommands: () => false,
    stayAwake: ignore,
    restMs: () => 0,
    applied: unsupported('MANAGER_NOT_VOTER', 'This Raft log does not support change feeds.'),
    backup: async () => unsupported('MANAGER_BACKUP_FAILED', 'This Raft log does not support backups.')(),
    transferLeadership: async () => undefined,
  };
  const overrides = { isComplete: true, status: () => completeStatus(log.status()) };
  return withFallbacks(log, fallbacks, overrides) as CompleteLog;
}

export const completeMembership = (membership: MembershipComponent): MembershipPort =>
  withFallbacks(membership, {
    member: (nodeId) => membership.members().find(({ id }) => id === nodeId),
    vouch: ignore,
    probeNext: ignore,
    forget: ignore,
    hide: ignore,
    setTag: ignore,
    onKnownElsewhere: ignore,
    ping: async () => ({ sent: 0, roundTripsMs: [] }),
    heardMsAgo: () => null,
  });

export const completeBalancer = (balancer: BalancerComponent): BalancerPort =>
  withFallbacks(balancer, {
    isStrict: false,
    setUnready: ignore,
    // With this strategy, the balancer is asked for every read.
    strategy: 'round-robin',
    report: ignore,
    explain: () => null,
    replicasOf: () => undefined,
    isHotKey: () => false,
    countServed: ignore,
    demand: () => ({ queriesPerSecond: 0, keys: [] }),
    reportDemand: ignore,
    coalesce: (_key, _question, ask) => ask(),
    hedge: (ask) => ask(new AbortController().signal),
    onEvent: ignore,
    drain: ignore,
    resume: ignore,
    failure: () => null,
  });

const completePaths = (paths: PathsComponent): PathsPort =>
  withFallbacks(paths, {
    beginCall: () => ignore,
    ask: unsupported('MANAGER_INTERNAL', 'The path monitor of this manager has no reports.'),
    measured: unsupported('MANAGER_INTERNAL', 'The path monitor of this manager has no reports.'),
    measureBandwidth: unsupported(
      'MANAGER_INTERNAL',
      'The path monitor of this manager cannot measure bandwidth.',
    ),
    failure: () => null,
  });

/** Always wrapped, because its Raft log opens later, and is replaced. */
const completeCoordination = (given: CoordinationComponent): CoordinationPort => ({
  coordination: given.coordination,
  problem: () => given.problem?.() ?? null,
  log: () => {
    const log = given.log?.();
    return log ? completeLog(log) : null;
  },
  logStatus: () => {
    const status = given.logStatus?.();
    return status && completeStatus(status);
  },
  logFailure: () => given.logFailure?.() ?? null,
  isUsed: () => given.isUsed?.() ?? false,
  onUsed: (listener) => given.onUsed?.(listener),
  keptRecords: async (isStale) => given.keptRecords?.(isStale) ?? [],
  locateWith: (create) => given.locateWith?.(create),
  leaveGroup: (isBootstrapping) => given.leaveGroup(isBootstrapping),
  enterGroup: () => given.enterGroup(),
  stop: () => given.stop(),
});

export function completeContext(given: NodeContext): CompleteContext {
  // Read by name, because a spread would lose the getters of a class.
  const { clock, config, database, logger, metrics, nodeId, tracer, utilization, wallClock } = given;
  const { afterCallback, afterTurn, asyncContext, knownSessions, latency, markShared, seedsOf } = given;
  const required = { clock, config, database, logger, metrics, nodeId, tracer, utilization, wallClock };
  const ofHost = { afterCallback, afterTurn, asyncContext, knownSessions, latency, markShared, seedsOf };
  return {
    ...required,
    ...ofHost,
    uniqueId: given.uniqueId,
    placement: given.placement,
    shardCount: given.shardCount,
    hasStateMachine: given.hasStateMachine ?? false,
    participants: given.participants ?? {},
    diskProblems: given.diskProblems ?? { current: [], onChange: ignore },
    readinessHolds: given.readinessHolds ?? (() => []),
    onReadinessHolds: given.onReadinessHolds ?? ignore,
    eventLoop: given.eventLoop ?? new EventLoopWatch(clock),
  };
}

export const completeComponents = (given: Components): NodeComponents => ({
  membership: completeMembership(given.membership),
  messenger: given.messenger,
  balancer: completeBalancer(given.balancer),
  paths: completePaths(given.paths),
  logs: new Map(
    [[mainGroup, given.log] as const, ...(given.shards ?? [])].flatMap(([group, log]) =>
      log === null ? [] : [[group, completeLog(log)]],
    ),
  ),
  localLogs: given.localLogs ?? null,
  quorum: given.quorum,
  quorumLog: () => given.quorum?.log && completeLog(given.quorum.log),
  coordination: given.coordination ? completeCoordination(given.coordination) : null,
  revocations: given.revocations ?? null,
  leftMembers: given.leftMembers ?? null,
  namesakes: given.namesakes ?? null,
  tombstones: given.tombstones ?? {
    initial: { storageId: '', tombstones: [] },
    isStored: true,
    store: async () => undefined,
  },
  catalogue: given.catalogue ?? emptyCatalogue,
  shardHost: given.shardHost ?? noShardHost,
  targets: given.targets ?? null,
  datacenterOf: given.datacenterOf ?? (() => ''),
  releaseProblemOf: given.releaseProblemOf ?? (() => null),
  foundingProblem: () => given.foundingProblem?.() ?? null,
  raftChannel: (groupId) =>
    given.raftChannel?.(groupId) ??
    unsupported('MANAGER_INTERNAL', 'The transport of this manager has no Raft channels.')(),
  serveBackups: (take) => given.serveBackups?.(take),
  markDraining: (hasReplica) => given.markDraining?.(hasReplica),
  markStarted: () => given.markStarted?.(),
  release: async () => given.release?.(),
});

/** For an environment without `closers`. */
export const closersOf = (components: NodeComponents): Closers => ({
  paths: () => components.paths.stop(),
  balancer: () => components.balancer.stop(),
  coordination: () => components.coordination?.stop(),
  quorum: () => components.quorum?.stop(),
  shardHost: () => components.shardHost.stop(),
  shardLogs: () => closeEach(shardsIn(components.logs), ([, log]) => log.stop()),
  mainLog: () => components.logs.get(mainGroup)?.stop(),
  membership: () => components.membership.stop(),
  messenger: () => components.messenger.close(),
  dataDirectory: () => components.release(),
});
