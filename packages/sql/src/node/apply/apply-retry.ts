/**
 * Retries applying a batch after a failure of this node: a full disk, no file descriptors, no memory.
 *
 * A replica that lacks space or descriptors keeps retrying. After any other failure it stops, but only if another replica has applied the
 * same entries, so that the cluster continues without it. If no replica can apply them, all keep retrying, because otherwise all would
 * stop.
 */
import type { ClusterError, Done, Outcome } from '@cluster/core';
import type { SqlPorts } from '../ports.ts';

const pauseMs = 1000;
const attemptsMax = 3;

export interface ApplyRetryOptions<T> {
  readonly ports: Pick<SqlPorts, 'clock' | 'warn'>;
  readonly work: (done: Done<T>) => void;
  /** Whether the work can succeed later. */
  readonly mayPass: () => boolean;
  /** Called with each failure, and with null at the end. @returns whether it is a lack of disk space or file descriptors. */
  readonly isShortage: (error: ClusterError | null) => boolean;
  readonly hasSucceededElsewhere: () => Promise<boolean>;
  /** Called with the error while no replica can do the work, and with null when that is over. */
  readonly onObstacle: (error: ClusterError | null) => void;
}

export function withApplyRetry<T>(
  { ports, work, mayPass, isShortage, hasSucceededElsewhere, onObstacle }: ApplyRetryOptions<T>,
  done: Done<T>,
): void {
  let attemptsLeft = attemptsMax;
  let failures = 0;
  const end = (outcome: Outcome<T>): void => {
    onObstacle(null);
    if (failures > 0) isShortage(null);
    done(outcome);
  };
  const attempt = (): void =>
    work((outcome) => {
      if (outcome.ok || !mayPass()) return end(outcome);
      if (++failures === 1)
        ports.warn(`${outcome.error.message} It is retried every second.`, outcome.error.code);
      const decide = async (): Promise<void> => {
        const othersCan = await hasSucceededElsewhere();
        // At first, the other replicas may only be lagging.
        onObstacle(othersCan || failures === 1 ? null : outcome.error);
        if (!isShortage(outcome.error) && othersCan) attemptsLeft--;
        if (attemptsLeft === 0) end(outcome);
        else ports.clock.setTimer(pauseMs, () => (mayPass() ? attempt() : end(outcome)));
      };
      void decide();
    });
  attempt();
}
