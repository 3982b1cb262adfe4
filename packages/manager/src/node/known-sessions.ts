/**
 * The sessions that a node has called, in a file of its data directory. Session state is only in memory, so a restart of all nodes loses
 * it. With this file, the next call fails with `MANAGER_SESSION_LOST` instead of silently opening an empty session.
 */
import { existsSync, readFileSync, rmSync, statSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import type { Logger } from '@cluster/core';
import { describeError } from '@cluster/core/support';
import { type KnownSessionStore, sessionsConfigSchema } from '@cluster/sessions/support';
import * as z from 'zod';
import type { ManagerConfig } from '../base/config.ts';

export function knownSessionsFile(
  { dataDir, sessions }: ManagerConfig,
  logger: Logger,
): KnownSessionStore | undefined {
  if (dataDir === undefined) return undefined;
  const path = join(dataDir, 'called-sessions.json');
  return {
    load: () => {
      if (!existsSync(path)) return [];
      try {
        const [text, ageMs] = [readFileSync(path, 'utf8'), Date.now() - statSync(path).mtimeMs];
        // After a crash, it would be outdated.
        rmSync(path);
        if (ageMs > sessionsConfigSchema.parse(sessions ?? {}).idleMs) return [];
        return z.array(z.tuple([z.string(), z.int().min(1)])).parse(JSON.parse(text));
      } catch (error) {
        logger.log('warn', `ignoring ${path}: it cannot be read`, { error: describeError(error) });
        return [];
      }
    },
    save: (known) => {
      try {
        if (known.length > 0) writeFileSync(path, JSON.stringify(known), { mode: 0o600, flush: true });
      } catch (error) {
        logger.log('warn', `cannot write ${path}`, { error: describeError(error) });
      }
    },
  };
}
