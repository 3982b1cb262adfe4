/**
 * What a copy does when its node has a fault: a full disk, no free files, no memory.
 *
 * It waits until that is over, and applies the same entries again. It gives up only when another copy has applied them: then the others go on
 * without this one. If no copy can, each would give up, and nobody would be left.
 */
import type { ClusterError, Done, Outcome } from '@cluster/core';

const pauseMs = 1000;
const attemptsMax = 3;

export interface ApplyRetryOptions<T> {
  readonly work: (done: Done<T>) => void;
  /** Whether the work can succeed later. */
  readonly mayPass: () => boolean;
  readonly hasSucceededElsewhere: () => Promise<boolean>;
  /** Called with the error while no copy can do the work, and with null when that is over. */
  readonly onObstacle: (error: ClusterError | null) => void;
}

export function withApplyRetry<T>(
  { work, mayPass, hasSucceededElsewhere, onObstacle }: ApplyRetryOptions<T>,
  done: Done<T>,
): void {
  let attemptsLeft = attemptsMax;
  let failures = 0;
  const end = (outcome: Outcome<T>): void => {
    onObstacle(null);
    done(outcome);
  };
  const attempt = (): void =>
    work((outcome) => {
      if (outcome.ok || !mayPass()) return end(outcome);
      if (++failures === 1)
        process.emitWarning(`${outcome.error.message} It tries again every second.`, {
          code: outcome.error.code,
        });
      const decide = async (): Promise<void> => {
        const othersCan = await hasSucceededElsewhere();
        // At first, others may just not be as far.
        onObstacle(othersCan || failures === 1 ? null : outcome.error);
        if (othersCan) attemptsLeft--;
        if (attemptsLeft === 0) end(outcome);
        else setTimeout(() => (mayPass() ? attempt() : end(outcome)), pauseMs);
      };
      void decide();
    });
  attempt();
}
