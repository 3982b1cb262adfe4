/** Collects the state of the parts of a manager, from which its health is judged. */
import { coordinationSettings } from '@cluster/leases';
import { assessHealth, type HealthReport } from './health-check.ts';
import type { NodeInfo } from '../types.ts';
import type { Environment } from '../environment.ts';
import type { NodeSessions } from '../sessions/node-sessions.ts';
import type { Lifecycle } from '../lifecycle/lifecycle.ts';
import type { Runtime } from '../runtime.ts';

export interface InspectedManager {
  readonly environment: Environment;
  readonly lifecycle: Lifecycle;
  readonly runtime: Runtime;
  readonly members: () => readonly NodeInfo[];
  readonly sessions: Pick<NodeSessions, 'awaits' | 'isServing'> | null;
  /** What this node waits for before it leaves; null otherwise. */
  readonly leavingAfter: string | null;
  /** Why no other node was found at the configured addresses; null otherwise. */
  readonly searchProblem: string | null;
}

export function inspect({
  environment,
  lifecycle,
  runtime,
  members,
  sessions,
  leavingAfter,
  searchProblem,
}: InspectedManager): HealthReport {
  const { nodeId, config, database, hasStateMachine = false } = environment;
  const hasEtcd = coordinationSettings(config.coordination)?.etcd !== undefined;
  const services = lifecycle.isOpen ? runtime.services : null;
  const { components, freshness } = services ?? {};
  const status = components?.log?.status();
  const stopped = [
    { name: 'the balancer', error: components?.balancer.failure?.() ?? null },
    { name: 'the path probes', error: components?.paths.failure?.() ?? null },
  ];
  return assessHealth({
    nodeId,
    lifecycle: lifecycle.state,
    leavingAfter,
    failure: lifecycle.failure,
    stopped: stopped.flatMap(({ name, error }) => (error === null ? [] : [{ name, error }])),
    members: services === null ? [] : members(),
    paths: components?.paths.paths() ?? [],
    isConnected: (id) => components?.messenger.isConnected(id) ?? false,
    log:
      status === undefined
        ? null
        : {
            status,
            isCaughtUp: freshness?.isCaughtUp ?? true,
            leaderlessMs: status.leaderId === null ? (freshness?.leaderlessMs ?? 0) : null,
          },
    logFailure: runtime.logFailure,
    voters: services === null ? [] : runtime.knownVoters(),
    needsLog: database !== null || hasStateMachine || (sessions?.isServing === true && !hasEtcd),
    recordsProblem: components?.coordination?.problem?.() ?? null,
    stuckMs: services === null ? 0 : (database?.load?.().stuckMs ?? 0),
    sessionsAwait: services === null ? null : (sessions?.awaits() ?? null),
    choice: services === null ? null : runtime.choiceHealth(),
    searchProblem,
    quorum: components?.quorum?.view ?? null,
  });
}
