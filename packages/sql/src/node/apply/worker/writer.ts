/** The writer thread. It is separate, so that a long statement never delays the heartbeats of the node. */
import type { MainFile } from '../../integrity/worker/checksum-recovery.ts';
import { resultCodeOf } from '../../sqlite/driver.ts';
import { type ApplyOptions, SqlEngine } from './engine.ts';
import { checkStructure, hasComputedIndexes, isFileError } from '../../files/file-inspection.ts';
import { type HolderMark, longTransactionMs, type WriterCalls } from '../../threads/messages.ts';
import { type PinnedPages, PageChecksums } from '../../integrity/worker/page-checksums.ts';
import { sampleRows } from '../../integrity/worker/row-scan.ts';
import { VerificationBudget } from '../../integrity/verification-budget.ts';
import type { WorkerPorts } from '../../worker-ports.ts';

export class Writer implements WriterCalls {
  readonly #file: MainFile;
  readonly #applying: ApplyOptions | undefined;
  readonly #ports: WorkerPorts;
  readonly #budget: VerificationBudget;
  /** Null before `start`, and after `close`. */
  #open: { readonly engine: SqlEngine; readonly checksums: PageChecksums } | null = null;
  /** The work that the next batch rolls back. */
  #speculatedMs = 0;

  constructor(file: MainFile, applying: ApplyOptions | undefined, ports: WorkerPorts) {
    this.#ports = ports;
    this.#budget = new VerificationBudget(ports.clock);
    this.#file = file;
    this.#applying = applying;
  }

  get holder(): HolderMark {
    const holder = this.#open?.engine.holder ?? null;
    return holder && { id: holder.id, timeoutMs: holder.timeoutMs };
  }

  start(): void {
    const checksums = new PageChecksums(this.#file);
    this.#open = {
      checksums,
      engine: new SqlEngine(this.#file.path, this.#applying, checksums, this.#ports),
    };
    this.#engine.wal.truncate(0);
  }

  restore(): ReturnType<WriterCalls['restore']> {
    return {
      ...this.#engine.restore(),
      comparison: this.#engine.comparison,
      hasComputedIndexes: hasComputedIndexes(this.#file.path),
    };
  }

  apply(...[batch]: Parameters<WriterCalls['apply']>): ReturnType<WriterCalls['apply']> {
    this.#speculatedMs = 0;
    return this.#engine.apply(batch);
  }

  applyOrDefer(...[batch]: Parameters<WriterCalls['apply']>): ReturnType<WriterCalls['applyOrDefer']> {
    return this.#speculatedMs < longTransactionMs ? this.apply(batch) : null;
  }

  rehearse(...call: Parameters<WriterCalls['rehearse']>): ReturnType<WriterCalls['rehearse']> {
    return this.#engine.rehearse(...call);
  }

  speculate(...call: Parameters<WriterCalls['speculate']>): ReturnType<WriterCalls['speculate']> {
    const startMs = this.#ports.clock.nowMs();
    const speculated = this.#engine.speculate((speculation) => speculation.execute(...call));
    this.#speculatedMs += this.#ports.clock.nowMs() - startMs;
    return speculated;
  }

  seal(...call: Parameters<WriterCalls['seal']>): ReturnType<WriterCalls['seal']> {
    return this.#engine.speculate((speculation) => speculation.seal(...call));
  }

  withdraw(transaction: number): void {
    this.#engine.speculate((speculation) => speculation.withdraw(transaction));
  }

  abortSpeculation(transaction: number): void {
    this.#engine.speculate((speculation) => speculation.forget(transaction));
  }

  suspend(): void {
    this.#engine.suspend();
  }

  flush(): void {
    this.#checksums.update();
  }

  scrub(page: number, bytes: number): ReturnType<WriterCalls['scrub']> {
    const checksums = this.#checksums;
    this.#engine.wal.truncateIfOld();
    const pages = checksums.verify(page, Math.ceil(bytes / checksums.pageBytes));
    return { pages, isLast: page + pages > checksums.pageCount };
  }

  sample(cursor: string): ReturnType<WriterCalls['sample']> {
    return sampleRows(this.#file.path, cursor, this.#ports);
  }

  pin(path: string): PinnedPages {
    return this.#checksums.pin(path);
  }

  unpin(path: string): void {
    this.#checksums.unpin(path);
  }

  /** Finds out whether a corrupt file has caused the error of a statement. A transaction may be open. @throws CorruptFile */
  investigate(error: Error): void {
    if (this.#open === null || !this.#budget.isAvailable) return;
    const spent = this.#budget.begin();
    this.#checksums.verify(1, Infinity);
    if (resultCodeOf(error) === undefined || isFileError(error)) checkStructure(this.#file.path);
    spent();
  }

  /**
   * The database learns only of entries that have something for it. So the last one that it has applied may come before `index`, the last
   * one that the snapshot covers.
   */
  installed(index: number): ReturnType<WriterCalls['installed']> {
    const { appliedIndex, rules } = this.#engine.restore();
    if (appliedIndex < index) this.#engine.skipTo(index);
    this.flush();
    return {
      rules,
      comparison: this.#engine.comparison,
      hasComputedIndexes: hasComputedIndexes(this.#file.path),
    };
  }

  close(): void {
    if (this.#open === null) return;
    const { engine, checksums } = this.#open;
    this.#open = null;
    checksums.close();
    try {
      engine.suspend();
      engine.wal.truncate();
    } finally {
      engine.close();
    }
  }

  get #engine(): SqlEngine {
    if (this.#open === null) throw new Error('it is closed');
    return this.#open.engine;
  }

  get #checksums(): PageChecksums {
    if (this.#open === null) throw new Error('it is closed');
    return this.#open.checksums;
  }
}
