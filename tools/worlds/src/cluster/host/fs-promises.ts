/** Replaces `node:fs/promises` in `cluster backup` by synchronous calls, so that no real I/O completes between the events of the simulation. */
import { type Stats, statSync } from 'node:fs';
import { simulatedFiles } from '@cluster/sql/internal';

export const { open, rm } = simulatedFiles;

export const stat = async (path: string): Promise<Stats> => statSync(path);
