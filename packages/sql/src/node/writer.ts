/** The writer thread. It is separate, so that a long statement never delays the heartbeats of the node. */
import { DatabaseFile } from './driver.ts';
import { type ApplyOptions, SqlEngine } from './engine.ts';
import type { HolderMark, WriterCalls } from './messages.ts';

type Promised<Calls> = {
  readonly [Name in keyof Calls]: Calls[Name] extends (...args: infer Args) => infer Value
    ? (...args: Args) => Value | Promise<Value>
    : never;
};

export class Writer implements Promised<WriterCalls> {
  readonly #path: string;
  readonly #applying: ApplyOptions | undefined;
  #engine: SqlEngine;

  constructor(path: string, applying?: ApplyOptions) {
    this.#path = path;
    this.#applying = applying;
    this.#engine = new SqlEngine(path, applying);
  }

  get holder(): HolderMark {
    const { holder } = this.#engine;
    return holder && { id: holder.id, timeoutMs: holder.timeoutMs };
  }

  start(): void {}

  restore(): ReturnType<WriterCalls['restore']> {
    return this.#engine.restore();
  }

  apply(...[batch]: Parameters<WriterCalls['apply']>): ReturnType<WriterCalls['apply']> {
    return this.#engine.apply(batch);
  }

  rehearse(...call: Parameters<WriterCalls['rehearse']>): ReturnType<WriterCalls['rehearse']> {
    return this.#engine.rehearse(...call);
  }

  speculate(...call: Parameters<WriterCalls['speculate']>): ReturnType<WriterCalls['speculate']> {
    return this.#engine.speculate((speculation) => speculation.execute(...call));
  }

  seal(...call: Parameters<WriterCalls['seal']>): ReturnType<WriterCalls['seal']> {
    return this.#engine.speculate((speculation) => speculation.seal(...call));
  }

  endSpeculation(transaction: number, isCommitted: boolean): void {
    this.#engine.speculate((speculation) =>
      isCommitted ? speculation.committed(transaction) : speculation.forget(transaction),
    );
  }

  suspend(): void {
    this.#engine.suspend();
  }

  /**
   * Installs the snapshot in one transaction: readers keep the data that they read, and after a crash the database is either the old or the
   * new one.
   *
   * The database learns only of entries that have something for it. So the last one that it has applied may come before `index`, the last
   * one that the snapshot covers.
   */
  async install(path: string, index: number): Promise<ReturnType<WriterCalls['install']>> {
    const image = new DatabaseFile(path, { readOnly: true });
    this.#engine.close();
    try {
      await image.copyInto(this.#path);
    } finally {
      image.close();
      this.#engine = new SqlEngine(this.#path, this.#applying);
    }
    const { appliedIndex, rules } = this.#engine.restore();
    if (appliedIndex < index) this.#engine.skipTo(index);
    return { appliedIndex, rules };
  }

  close(): void {
    this.#engine.close();
  }
}
