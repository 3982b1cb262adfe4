/** Collects the problems of a configuration, so that one error reports all of them. */
import { ClusterError } from '@cluster/core';

export class ConfigProblems {
  readonly #errors: ClusterError[] = [];

  get count(): number {
    return this.#errors.length;
  }

  add(error: unknown): undefined {
    if (!ClusterError.is(error)) throw error;
    // A later step may use a setting that was found invalid.
    if (!this.#errors.some(({ message }) => message === error.message)) this.#errors.push(error);
    return undefined;
  }

  /** @returns undefined if the check has failed. */
  check<T>(check: () => T): T | undefined {
    try {
      return check();
    } catch (error) {
      return this.add(error);
    }
  }

  /** As `check`. */
  checkAsync<T>(check: Promise<T>): Promise<T | undefined> {
    return check.catch((error: unknown) => this.add(error));
  }

  /** @throws ClusterError with the code of the first problem. */
  throwIfAny(): void {
    const [first, ...others] = this.#errors;
    if (first === undefined) return;
    if (others.length === 0) throw first;
    const { code, fault, retry } = first;
    const list = this.#errors.map(({ message }, at) => `(${at + 1}) ${message}`);
    throw new ClusterError({
      code,
      fault,
      retry,
      message: `The configuration has several problems. ${list.join(' ')}`,
      advice: [...new Set(this.#errors.map(({ advice }) => advice))].join(' '),
      cause: new AggregateError(this.#errors),
    });
  }
}
