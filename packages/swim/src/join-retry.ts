/** Retries a join, so that the members of a pool can start in any order. */
import { type Clock, ClusterError, type Logger } from '@cluster/core';
import { backoffMs, onAbort, rateLimitedLogger } from '@cluster/core/support';

export interface JoinRetryOptions {
  readonly clock: Clock;
  readonly logger: Logger;
  /** One attempt. It throws once the signal has aborted, or the member has left or stopped. */
  readonly join: () => Promise<number>;
  readonly isAlone: () => boolean;
  /** Ends the pause between two attempts. */
  readonly signal: AbortSignal;
  /** Whether to retry a seed with another gossip key or label too. */
  readonly retriesMismatch: boolean;
}

const [firstPauseMs, pauseMsMax] = [200, 5000];
const mismatchCodes = new Set(['SWIM_KEY_MISMATCH', 'SWIM_LABEL_MISMATCH']);

/** @returns the number of seeds that responded. It is 0 if the only seed is this member, and another member has joined it. */
export async function joinWithRetry(options: JoinRetryOptions): Promise<number> {
  const { clock, join, isAlone, signal, retriesMismatch } = options;
  const logger = rateLimitedLogger(options.logger, clock);
  for (let pauseMs = firstPauseMs; ; pauseMs = backoffMs(pauseMs, 1, pauseMsMax)) {
    try {
      const reached = await join();
      // A DNS name may resolve to this member alone at first.
      if (reached > 0 || !isAlone()) return reached;
    } catch (error) {
      if (!ClusterError.is(error)) throw error;
      if (error.code !== 'SWIM_JOIN_FAILED' && !(retriesMismatch && mismatchCodes.has(error.code)))
        throw error;
      logger.log('warn', 'cannot join any seed; retrying', { error: error.line });
    }
    await new Promise<void>((resolve) => {
      const timer = clock.setTimer(pauseMs, () => {
        stopWaiting();
        resolve();
      });
      const stopWaiting = onAbort(signal, () => {
        timer.cancel();
        resolve();
      });
    });
  }
}
