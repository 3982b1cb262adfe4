/** Directories and connections for replicas that `startRaft` starts in one process. */
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setImmediate } from 'node:timers/promises';
import { onTestFinished } from 'vitest';
import type { ChannelTransport } from '../../src/index.ts';

export function directory(): string {
  const path = mkdtempSync(join(tmpdir(), 'raft-start-'));
  onTestFinished(() => rmSync(path, { recursive: true, force: true }));
  return path;
}

/** Like the real transport, it allows one handler per message type. */
export function transports(): (self: string) => ChannelTransport {
  const handlers = new Map<string, Parameters<ChannelTransport['handle']>[1]>();
  return (self) => ({
    post: (to, typeId, bytes) =>
      void setImmediate().then(() => handlers.get(`${to} ${typeId}`)?.(bytes, { from: self })),
    handle: (typeId, handler) => {
      if (handlers.has(`${self} ${typeId}`)) throw new Error('already handled');
      handlers.set(`${self} ${typeId}`, handler);
    },
  });
}
