/**
 * The simulated host of `@cluster/sql`, which has no ports: it calls Node's timers, clocks, entropy and files directly. `build.ts` replaces
 * those by the modules of this directory, so the whole `sqlite()` database runs unchanged, on the simulation's thread and in virtual time.
 *
 * All promises settle between two events, so the code that runs always belongs to the process of the latest event.
 */
import { type Clock, Prng, type WallClock } from '@cluster/core';

/** What a simulated process has in place of an operating system. */
export interface Host {
  readonly clock: Clock;
  readonly wallClock: WallClock;
  readonly entropy: Prng;
  /** The SQLite connections of the process, which are closed after its end. */
  readonly connections: Set<{ dispose(): void }>;
  isDiskFull(): boolean;
  warn(message: string): void;
}

/** A host on which no time passes: for the operator's commands, and for modules while they load. */
export function idleHost(): Host {
  const clock = { nowMs: () => 0, setTimer: () => ({ cancel: () => undefined }) };
  const entropy = Prng.fromSeed(0, 'idle');
  return {
    clock,
    wallClock: clock,
    entropy,
    connections: new Set(),
    isDiskFull: () => false,
    warn: () => undefined,
  };
}

const loading = idleHost();

/** A run sets `host`. Runs of one bundle must not overlap. */
export const ambient: { host: () => Host } = { host: () => loading };

export function fillRandomly<View extends ArrayBufferView>(view: View): View {
  const { entropy } = ambient.host();
  const bytes = new Uint8Array(view.buffer, view.byteOffset, view.byteLength);
  for (let at = 0; at < bytes.length; at++) bytes[at] = entropy.u32();
  return view;
}
