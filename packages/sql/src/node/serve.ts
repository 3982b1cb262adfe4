/** Runs in a thread of a database: handles one request at a time. */
import { describeError } from '@cluster/core/thread';
import type { Reply, Request, ThreadData } from './messages.ts';
import { Reader } from './read-worker.ts';
import { DryRunWorker } from './dry-run-worker.ts';
import { SnapshotWorker } from './snapshot-worker.ts';
import { Writer } from './writer.ts';

const open = ({
  purpose,
  path,
  applying,
  isOnlyForShort,
}: ThreadData): Writer | Reader | SnapshotWorker | DryRunWorker => {
  if (purpose === 'snapshot') return new SnapshotWorker(path);
  if (purpose === 'write') return new Writer(path, applying);
  return purpose === 'query' ? new Reader(path, isOnlyForShort) : new DryRunWorker(path);
};

/** @returns a function that takes requests. */
export function serve(data: ThreadData, answer: (reply: Reply) => void): (request: Request) => Promise<void> {
  const thread = open(data);
  const reply = async ({ id, call, args }: Request): Promise<Reply> => {
    try {
      const calls = thread as unknown as Record<string, (...given: readonly unknown[]) => unknown>;
      const value = await calls[call]?.(...args);
      return { id, ok: true, value, holder: thread instanceof Writer ? thread.holder : null };
    } catch (error) {
      return { id, ok: false, error: describeError(error) };
    }
  };
  // A call may be asynchronous, so the next one waits for it.
  let last = Promise.resolve();
  return (request) => {
    last = last.then(async () => answer(await reply(request)));
    return last;
  };
}
