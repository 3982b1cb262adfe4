/** Gives every call of a store a deadline, also if the store ignores its signal. */
import type { Clock } from '@cluster/core';
import { describeError, formatDuration, throwIfAborted } from '@cluster/core/support';
import { Deadline } from '../../base/deadline.ts';
import { managerError } from '../../base/errors.ts';
import type { ArchiveCallOptions, ArchiveStore } from './store.ts';

const timeoutMs = 60_000;
/** The error of a custom store may quote a URL with a password or a signature. */
const urlSecrets = /(:\/\/)(?:[^\s/]*@)?([^\s?#]*)\S*/g;

export function timedStore(store: ArchiveStore, clock: Clock): ArchiveStore {
  async function timed<T>(
    what: string,
    { signal }: ArchiveCallOptions,
    call: (signal: AbortSignal) => Promise<T>,
  ): Promise<T> {
    const deadline = new Deadline(clock, timeoutMs, signal);
    try {
      return await deadline.run(call, 'MANAGER_QUERY_TIMEOUT');
    } catch (cause) {
      throwIfAborted(signal);
      const reason =
        deadline.leftMs > 0
          ? describeError(cause).replaceAll(urlSecrets, '$1$2')
          : `no response within ${formatDuration(timeoutMs, 's')}.`;
      throw managerError('MANAGER_BACKUP_FAILED', `Cannot ${what} the backup store: ${reason}`, { cause });
    }
  }
  return {
    put: (name, bytes, options) => timed('write to', options, (signal) => store.put(name, bytes, { signal })),
    get: (name, options) => timed('read from', options, (signal) => store.get(name, { signal })),
    delete: (name, options) => timed('delete from', options, (signal) => store.delete(name, { signal })),
    // A long listing has no deadline as a whole, only for each thousand names.
    async *list(prefix, options) {
      const stop = new AbortController();
      const names = store.list(prefix, { signal: stop.signal })[Symbol.asyncIterator]();
      const nextPage = async (): Promise<readonly string[]> => {
        const page: string[] = [];
        while (page.length < 1000) {
          const next = await names.next();
          if (next.done === true) break;
          page.push(next.value);
        }
        return page;
      };
      try {
        for (let page; (page = await timed('list', options, nextPage)).length > 0;) yield* page;
      } finally {
        stop.abort();
      }
    },
  };
}
