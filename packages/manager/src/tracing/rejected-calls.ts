/** Records the errors that the application receives, so that a search of the trace for an error code finds it. */
import { ClusterError } from '@cluster/core';
import { FailureLog, type FailureLogOptions } from '@cluster/core/support';

type Method = (this: unknown, ...args: unknown[]) => unknown;

const ownCode = /^(?:BALANCER|CORE|DISK|HEALTH|MANAGER|NET|RAFT|SQL|SWIM|TRACE|TRANSPORT)_/;
/** A user's database may have any number of codes, and the trace keeps some steps of each. */
const otherCodesMax = 32;

export class RejectedCalls {
  readonly #log: FailureLog;
  readonly #otherCodes = new Set<string>();

  constructor(options: FailureLogOptions) {
    this.#log = new FailureLog(options);
  }

  /** An error that the application's own callback has thrown is not recorded. */
  record(call: string, error: unknown): void {
    if (!ClusterError.is(error)) return;
    const isOwn = ownCode.test(error.code);
    if (!isOwn && this.#otherCodes.size < otherCodesMax) this.#otherCodes.add(error.code);
    const code = isOwn || this.#otherCodes.has(error.code) ? error.code : 'MANAGER_QUERY_FAILED';
    this.#log.record({ what: 'call rejected', code, call, error, reason: `${call}() failed` });
  }

  /**
   * Records the errors of all methods of an instance, so that a new method needs no code for it. It adds a promise to each call.
   * @param except methods that are too frequent for that, and call `record` themselves.
   */
  watch(api: object, prefix = '', except: readonly string[] = []): void {
    const prototype = Object.getPrototypeOf(api) as Readonly<Record<string, Method>>;
    for (const name of methodsOf(prototype)) {
      if (except.includes(name)) continue;
      const value = (...args: unknown[]): unknown =>
        this.#run(prefix + name, () => prototype[name]?.apply(api, args));
      Object.defineProperty(api, name, { value, configurable: true, writable: true });
    }
  }

  #run(call: string, work: () => unknown): unknown {
    const rethrow = (error: unknown): never => {
      this.record(call, error);
      throw error;
    };
    try {
      const result = work();
      // The caller gets the derived promise, so a rejection that it ignores is still unhandled.
      if (result instanceof Promise)
        return result.then(call === 'transactions.begin' ? this.#watchTransaction : undefined, rethrow);
      if (isAsyncIterator(result)) {
        const next = result.next.bind(result);
        result.next = () => next().catch(rethrow);
      }
      return result;
    } catch (error) {
      return rethrow(error);
    }
  }

  readonly #watchTransaction = (transaction: object): object => {
    this.watch(transaction, 'transaction.');
    return transaction;
  };
}

const isAsyncIterator = (value: unknown): value is AsyncIterator<unknown> =>
  typeof value === 'object' && value !== null && Symbol.asyncIterator in value && 'next' in value;

function methodsOf(prototype: object): readonly string[] {
  if (prototype === Object.prototype) return [];
  const own = Object.entries(Object.getOwnPropertyDescriptors(prototype))
    .filter(([name, { value }]) => name !== 'constructor' && typeof value === 'function')
    .map(([name]) => name);
  return [...own, ...methodsOf(Object.getPrototypeOf(prototype) as object)];
}
