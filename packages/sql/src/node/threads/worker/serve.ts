/** Runs in a thread of a database: handles one request at a time. */
import { describeError } from '@cluster/core/thread';
import { insideGate } from '../exit-gate.ts';
import type { Reply, Request, ThreadData } from '../messages.ts';
import { CorruptFile, watchingForCorruption } from '../../sqlite/node-failures.ts';
import { Reader } from '../../reads/worker/read-worker.ts';
import { DryRunWorker } from '../../admission/worker/dry-run-worker.ts';
import { SnapshotWorker } from '../../transactions/worker/snapshot-worker.ts';
import { Writer } from '../../apply/worker/writer.ts';

const open = ({
  purpose,
  path,
  applying,
  descriptor = -1,
  isOnlyForShort,
}: ThreadData): Writer | Reader | SnapshotWorker | DryRunWorker => {
  if (purpose === 'snapshot') return new SnapshotWorker(path);
  if (purpose === 'write') return new Writer({ path, descriptor }, applying);
  return purpose === 'query' ? new Reader(path, isOnlyForShort) : new DryRunWorker(path);
};

/** @returns a function that takes requests. */
export function serve(data: ThreadData, answer: (reply: Reply) => void): (request: Request) => Promise<void> {
  let thread: ReturnType<typeof open> | undefined;
  // The first request opens the file, so that its reply tells if that is corrupt.
  const run = ({ call, args }: Request): unknown => {
    if (call !== 'close') thread ??= open(data);
    return (thread as Record<string, (...given: readonly unknown[]) => unknown> | undefined)?.[call]?.(
      ...args,
    );
  };
  const reply = (request: Request): Reply => {
    const { id } = request;
    let isSuspect = false;
    // The writer must know before it commits. For a reader, the main thread finds out.
    const suspect = (error: Error): void => {
      if (thread instanceof Writer) thread.investigate(error);
      else isSuspect = true;
    };
    try {
      const value = watchingForCorruption(suspect, () => run(request));
      return { id, isSuspect, ok: true, value, holder: thread instanceof Writer ? thread.holder : null };
    } catch (error) {
      return {
        id,
        isSuspect,
        ok: false,
        error: describeError(error),
        isCorrupt: error instanceof CorruptFile,
      };
    }
  };
  // Without a worker thread, the caller must not be called back before it has returned.
  let last = Promise.resolve();
  return (request) => (last = last.then(() => answer(insideGate(() => reply(request)))));
}
