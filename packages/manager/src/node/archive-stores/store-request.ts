/** What the requests of the built-in stores share: a deadline, cancellation, and an error without a cause, which could hold credentials. */
import { abortable, describeError, formatDuration, throwIfAborted } from '@cluster/core/support';
import { managerError } from '../../base/errors.ts';
import type { ArchiveCallOptions } from '../../recovery/archive/store.ts';

export const objectBytesMax: number = 16 * 2 ** 20;
const responseMs = 30_000;
const slowestBytesPerMs = 100;
const validName = /^(?:[\w-][\w.-]*(?:\/|$))*$/;

export interface StoreRequest extends ArchiveCallOptions {
  readonly action: 'put' | 'get' | 'list' | 'delete';
  /** Of an object, or a prefix. */
  readonly name: string;
  /** The most that it transfers. */
  readonly bytes?: number;
}

/** @param where the store, without credentials. */
export async function storeRequest<T>(
  where: string,
  { action, name, bytes = 0, signal }: StoreRequest,
  work: (signal: AbortSignal) => Promise<T>,
  describe: (error: unknown) => string = describeError,
): Promise<T> {
  if (!validName.test(name) || (action === 'list') !== /^$|\/$/.test(name))
    throw managerError(
      'MANAGER_ARGUMENT_INVALID',
      `${JSON.stringify(name)} is not a valid name in an archive.`,
    );
  const timeoutMs = responseMs + Math.round(bytes / slowestBytesPerMs);
  const expiry = new AbortController();
  const timer = setTimeout(() => expiry.abort(), timeoutMs);
  const either = signal === undefined ? expiry.signal : AbortSignal.any([signal, expiry.signal]);
  const late = (): Error => new Error(`no response within ${formatDuration(timeoutMs, 's')}`);
  try {
    return await abortable(either, late, () => work(either));
  } catch (error) {
    throwIfAborted(signal);
    const message = `Cannot ${action} ${where}/${name}: ${describe(error).replace(/\.$/, '')}.`;
    throw managerError('MANAGER_BACKUP_STORE_FAILED', message);
  } finally {
    clearTimeout(timer);
  }
}
