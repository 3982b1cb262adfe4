import type { ClusterError } from '@cluster/core';
import { formatDuration } from '@cluster/core/support';
import { failure, type HealthCheck } from './check.ts';

export interface ProcessInput {
  /** Why each component has stopped on its own; null while it runs. */
  readonly stopped: Readonly<Record<'the balancer' | 'the path probes', ClusterError | null>>;
  /** What a node that has just started serving sessions is waiting for; null if nothing. */
  readonly sessionsAwait: string | null;
  /** A recent event loop stall; null if there was none. */
  readonly eventLoopProblem: string | null;
  /** The external participants whose `finish` or `inDoubt` fails, each with the reason. */
  readonly participantProblems: readonly string[];
  /** How long the database has completed no query while queries were waiting. */
  readonly stuckMs: number;
}

const stuckMsMax = 5000;

export function componentChecks({ stopped }: ProcessInput): HealthCheck[] {
  const details = Object.entries(stopped).flatMap(([name, error]) =>
    error === null ? [] : `${name} has stopped: ${error.line}`,
  );
  return failure('components', details.join(' ') || null, true);
}

/** A rollout stops the next node as soon as this one is ready. */
export const sessionChecks = ({ sessionsAwait }: ProcessInput): HealthCheck[] =>
  failure('sessions', sessionsAwait, true);

export const eventLoopChecks = ({ eventLoopProblem }: ProcessInput): HealthCheck[] =>
  failure('eventLoop', eventLoopProblem, false);

export const participantChecks = ({ participantProblems }: ProcessInput): HealthCheck[] =>
  participantProblems.flatMap((detail) => failure('participants', detail, false));

export const databaseChecks = ({ stuckMs }: ProcessInput): HealthCheck[] =>
  stuckMs > stuckMsMax
    ? failure(
        'database',
        `queries are queued, and none has completed for ${formatDuration(stuckMs, 's')}`,
        true,
      )
    : [];
