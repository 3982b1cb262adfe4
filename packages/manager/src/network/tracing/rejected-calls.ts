/** Records the errors that the application receives, so that a search of the trace for an error code finds it. */
import { ClusterError } from '@cluster/core';
import { addCallerFrames, FailureLog, type FailureLogOptions, withCallerFrames } from '@cluster/core/support';

const ownCode = /^(?:BALANCER|CORE|DISK|HEALTH|MANAGER|NET|RAFT|SQL|SWIM|TRACE|TRANSPORT)_/;
/** A user's database may have any number of codes, and the trace keeps some steps of each. */
const otherCodesMax = 32;

export class RejectedCalls {
  readonly #log: FailureLog;
  readonly #otherCodes = new Set<string>();

  constructor(options: FailureLogOptions) {
    this.#log = new FailureLog(options);
  }

  /** Also adds the caller's frames. An error that the application's own callback has thrown is not recorded. */
  record(call: string, error: unknown): void {
    if (!ClusterError.is(error)) return;
    addCallerFrames(error);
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
    withCallerFrames(api, {
      except,
      onError: (method, error) => this.record(prefix + method, error),
      onResult: { begin: (transaction) => this.watch(transaction, 'transaction.') },
    });
  }
}
