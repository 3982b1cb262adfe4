import { aborted, onAbort } from '@cluster/core/support';
import type { RowsOptions } from './row-streams.ts';

/**
 * Makes `return()`, `throw()` and the signal end a row iterator immediately, even while it waits for a fetch. A fetch cannot be
 * interrupted, so the generator releases its cursor in the background when the fetch has finished.
 * @param options not validated yet: the generator reports invalid ones.
 */
export function endingPromptly<Row>(
  rows: AsyncGenerator<Row>,
  options: RowsOptions | null,
): AsyncGenerator<Row> {
  type Result = IteratorResult<Row>;
  const own = Object.getPrototypeOf(rows) as AsyncGenerator<Row>;
  const signal = options?.signal instanceof AbortSignal ? options.signal : undefined;
  /** The pending `next()` calls, oldest first. */
  const waiting: ((result: Result | Promise<Result>) => void)[] = [];
  let removeListener: (() => void) | undefined;
  let isAbandoned = false;
  /** An abort between two fetches, which the next call reports. */
  let unreported: Error | undefined;

  const abandon = (): void => {
    isAbandoned = true;
    own.return.call(rows, undefined).catch(() => undefined);
    for (const resolve of waiting.splice(0)) resolve({ done: true, value: undefined });
  };
  const abort = (): void => {
    if (signal === undefined) return;
    if (waiting.length === 0) unreported = aborted(signal);
    else waiting.shift()?.(Promise.reject(aborted(signal)));
    abandon();
  };
  const fetched = (result: Result): void => {
    if (result.done === true) removeListener?.();
    waiting.shift()?.(result);
  };
  const failed = (reason: unknown): void => {
    removeListener?.();
    waiting.shift()?.(Promise.reject(reason));
  };
  const end = (): void => {
    unreported = undefined;
    removeListener?.();
    if (waiting.length > 0) abandon();
  };

  return Object.assign(rows, {
    next(): Promise<Result> {
      const error = unreported;
      unreported = undefined;
      if (error !== undefined) return Promise.reject(error);
      if (isAbandoned) return Promise.resolve({ done: true, value: undefined });
      // The generator reports a signal that was aborted before its start.
      if (signal?.aborted === false) removeListener ??= onAbort(signal, abort);
      own.next.call(rows).then(fetched, failed);
      return new Promise((resolve) => void waiting.push(resolve));
    },
    return(value: unknown): Promise<Result> {
      end();
      return isAbandoned ? Promise.resolve({ done: true, value }) : own.return.call(rows, value);
    },
    throw(reason: unknown): Promise<Result> {
      end();
      return isAbandoned ? Promise.reject(reason) : own.throw.call(rows, reason);
    },
  });
}
