/** Staggered connection attempts: several routes to one node are tried with a delay between them, and the first success wins. */
import type { Clock, ClusterError, Done, TimerHandle } from '@cluster/core';
import type { Place, Relay } from './ports.ts';

/** How an attempt, or several, ended. */
export type Attempted<T, E> =
  | { readonly ok: true; readonly value: T }
  | { readonly ok: false; readonly error: E };
/** Cancels an attempt. Its outcome is then ignored. */
export type Stop = () => void;
/** Starts a connection attempt. `done` gets its outcome, unless it is cancelled first. */
export type Attempt<T, E> = (done: (outcome: Attempted<T, E>) => void) => Stop;

/**
 * Begins attempts one after another, each when the one before it has failed or has taken `delayMs`. The first success
 * ends the others. When all have failed, `done` gets their errors, in the order of the attempts.
 */
export function firstSuccess<T, E>(
  clock: Clock,
  attempts: readonly Attempt<T, E>[],
  delayMs: number,
  done: (outcome: Attempted<T, readonly E[]>) => void,
): Stop {
  const pending = new Map<number, Stop>();
  const errors: E[] = [];
  let failures = 0;
  let begun = 0;
  let isOver = false;
  let timer: TimerHandle | undefined;
  const stop = (): void => {
    isOver = true;
    timer?.cancel();
    for (const stopOne of pending.values()) stopOne();
  };
  const beginNext = (): void => {
    timer?.cancel();
    const index = begun++;
    const attempt = attempts[index];
    if (attempt === undefined) {
      if (failures === attempts.length) done({ ok: false, error: errors });
      return;
    }
    if (begun < attempts.length) timer = clock.setTimer(delayMs, beginNext);
    // An attempt may end before it returns.
    pending.set(index, () => undefined);
    const stopOne = attempt((outcome) => {
      if (isOver || !pending.delete(index)) return;
      if (outcome.ok) {
        stop();
        done(outcome);
        return;
      }
      errors[index] = outcome.error;
      failures++;
      beginNext();
    });
    if (pending.has(index)) pending.set(index, stopOne);
  };
  beginNext();
  return stop;
}

/** How long the direct path is tried before a relay is tried as well. Over most paths a handshake takes less. */
const headStartMs = 500;

/** The routes to a node. */
export interface Ways<S> {
  readonly direct: Attempt<S, ClusterError>;
  /** Null: relays are off. */
  readonly relayed: ((relay: Relay) => Attempt<S, ClusterError>) | null;
}

/**
 * Dials a node directly. If the directory names a relay, that is tried as well when the node does not respond soon. The first
 * connection wins. When both fail, `done` gets the error of the direct path.
 */
export function dialPlace<S>(
  { relay }: Place,
  { direct, relayed }: Ways<S>,
  clock: Clock,
  done: Done<S>,
): Stop {
  const other = relay === undefined ? undefined : relayed?.(relay);
  // A preferred relay replaces the direct path, so that is not tried at all.
  const isAlone = other !== undefined && relay?.isPreferred === true;
  const attempts = [isAlone ? undefined : direct, other].filter((attempt) => attempt !== undefined);
  return firstSuccess(clock, attempts, headStartMs, (outcome) =>
    done(outcome.ok ? outcome : { ok: false, error: outcome.error[0] as ClusterError }),
  );
}
