/** Replaces `@cluster/core/node` and its `/support`. */
import { mkdirSync, renameSync } from 'node:fs';
import type { Clock, Random, WallClock } from '@cluster/core';
import type { FolderLock } from '@cluster/core/node/support';
import { ambient, fillRandomly } from './ambient.ts';

export * from '@cluster/core/node';
export * from '@cluster/core/node/support';

export const systemClock: Clock = {
  nowMs: () => ambient.host().clock.nowMs(),
  setTimer: (delayMs, fire) => ambient.host().clock.setTimer(delayMs, fire),
};

export const makeSystemClock = (): Clock => systemClock;

export const systemWallClock: WallClock = { nowMs: () => Math.floor(ambient.host().wallClock.nowMs()) };

export const systemRandom: Random = {
  u32: () => ambient.host().entropy.u32(),
  bytes: (length) => fillRandomly(new Uint8Array(length)),
};

/** Each simulated process has a directory of its own. */
export async function lockFolder(path: string): Promise<FolderLock> {
  mkdirSync(path, { recursive: true });
  return { release: async () => undefined };
}

export const renameDurably = async (from: string, to: string): Promise<void> => renameSync(from, to);
