/** Replaces `node:fs`: the database has free space unless the simulated disk is full. */
import { ambient } from './ambient.ts';

export * from 'node:fs';

export const statfsSync = (): { readonly bavail: number; readonly bsize: number } => ({
  bavail: ambient.host().isDiskFull() ? 0 : 2 ** 24,
  bsize: 4096,
});
