/**
 * Replaces `node:fs/promises` in `cluster backup` by synchronous calls, so that no real I/O completes between the events of the simulation.
 */
import { type Stats, statSync } from 'node:fs';
import { simulatedFiles } from '@cluster/sql/internal';

export const open = (path: string, flags: string, mode: number): Promise<object> =>
  simulatedFiles.open(path, flags, mode);

export const rm = (path: string): Promise<void> => simulatedFiles.rm(path, { force: true });

export const stat = async (path: string): Promise<Stats> => statSync(path);
