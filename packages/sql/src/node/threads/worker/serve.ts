/** Runs in a thread of a database: handles one request at a time. */
import { describeFailure } from '../../files/descriptor-shortage.ts';
import { insideGate } from '../exit-gate.ts';
import type { Reply, Request, ThreadData } from '../messages.ts';
import { CorruptFile, watchingForCorruption } from '../../sqlite/node-failures.ts';
import { Reader } from '../../reads/worker/read-worker.ts';
import { DryRunWorker } from '../../admission/worker/dry-run-worker.ts';
import { SnapshotWorker } from '../../transactions/worker/snapshot-worker.ts';
import { Writer } from '../../apply/worker/writer.ts';
import { byConnection } from './connections.ts';
import type { WorkerPorts } from '../../worker-ports.ts';

function open(data: ThreadData, ports: WorkerPorts): Writer | Reader | SnapshotWorker | DryRunWorker {
  const { purpose, path, applying, descriptor = -1, isOnlyForShort } = data;
  if (purpose === 'snapshot') return new SnapshotWorker(path, ports);
  if (purpose === 'write') return new Writer({ path, descriptor }, applying, ports);
  return purpose === 'query' ? new Reader(path, isOnlyForShort, ports) : new DryRunWorker(path, ports);
}

/** @returns a function that handles a request. */
export function serve(data: ThreadData, ports: WorkerPorts): (request: Request) => Reply {
  return byConnection(serveFile(data, ports), (path) => serveFile({ ...data, path }, ports));
}

/** @param writer to use instead of a new one. */
export function serveFile(
  data: ThreadData,
  ports: WorkerPorts,
  writer?: Writer,
): (request: Request) => Reply {
  let thread: ReturnType<typeof open> | undefined = writer;
  // The first request opens the file, so that its reply tells if that is corrupt.
  const run = ({ call, args }: Request): unknown => {
    if (call !== 'close' && call !== 'shrink') thread ??= open(data, ports);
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
      if (!(thread instanceof Writer)) return { id, isSuspect, ok: true, value, holder: null };
      const walBytes = data.reportsWal === true ? thread.walBytes : undefined;
      return { id, isSuspect, ok: true, value, holder: thread.holder, walBytes };
    } catch (error) {
      return {
        id,
        isSuspect,
        ok: false,
        error: describeFailure(error),
        isCorrupt: error instanceof CorruptFile,
      };
    }
  };
  return (request) => insideGate(() => reply(request));
}
