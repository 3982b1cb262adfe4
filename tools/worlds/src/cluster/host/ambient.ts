/**
 * The simulated host of the code that has no ports: `ClusterClient.connect()` and the `cluster` command call Node's timers, clocks, entropy
 * and sockets directly. `build.ts` replaces those by the modules of this directory, so that this code runs unchanged in virtual time.
 *
 * All promises settle between two events, so the code that runs always belongs to the process of the latest event.
 */
import { type Address, type Clock, type DuplexPort, Prng, type WallClock } from '@cluster/core';
import type { PortableManager } from '@cluster/manager/simulated';
import type { Result } from '../result.ts';

/** What a `ClusterClient` needs. */
export interface NetworkFacility {
  readonly streams: DuplexPort;
  /** The nodes behind the cluster's DNS name. */
  resolve(): ReadonlyMap<string, Address>;
}

/** What the `cluster` command needs. */
export interface ShellFacility {
  nodeOn(dataDir: string): {
    call(work: (manager: PortableManager) => unknown, timeoutMs?: number): Promise<Result<unknown>>;
  };
  backupOf(dataDir: string): Promise<readonly Uint8Array[]>;
  readonly restartNode: (nodeId: string) => Promise<void>;
  /** Continues in the command's process. */
  later(run: () => void): void;
}

/** What a simulated process has in place of an operating system. */
export interface Host {
  readonly clock: Clock;
  readonly wallClock: WallClock;
  readonly entropy: Prng;
  readonly network?: NetworkFacility;
  readonly shell?: ShellFacility;
}

/** A host on which no time passes, for modules while they load. */
export function idleHost(): Host {
  const clock = { nowMs: () => 0, setTimer: () => ({ cancel: () => undefined }) };
  const entropy = Prng.fromSeed(0, 'idle');
  return { clock, wallClock: clock, entropy };
}

const loading = idleHost();

/** A run sets `host`. Runs of one bundle must not overlap. */
export const ambient: { host: () => Host } = { host: () => loading };

export function facility<Name extends 'network' | 'shell'>(name: Name): NonNullable<Host[Name]> {
  const found = ambient.host()[name];
  if (found === undefined) throw new Error(`the running process has no ${name}`);
  return found;
}

export function fillRandomly<View extends ArrayBufferView>(view: View): View {
  const { entropy } = ambient.host();
  const bytes = new Uint8Array(view.buffer, view.byteOffset, view.byteLength);
  for (let at = 0; at < bytes.length; at++) bytes[at] = entropy.u32();
  return view;
}
