/** Replaces `@cluster/manager/node/support` in the `cluster` command: a backup comes from the node without a socket. */
import { facility } from './ambient.ts';

export * from '@cluster/manager/node/support';

export async function* backupOfRunning(dataDir: string): AsyncGenerator<Uint8Array> {
  yield* await facility('shell').backupOf(dataDir);
}
