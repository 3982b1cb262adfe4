/**
 * Bounds the WAL files of a node's databases together. Each writer limits only its own file, and small writes fill that quickly.
 *
 * Above the budget, the largest files are checkpointed. Equal shares would instead make one busy shard among many idle ones checkpoint all
 * the time. A checkpoint is a call to the writer, so it also delays further writes until it is done.
 */
import type { Clock, TimerHandle } from '@cluster/core';
import type { SqlPorts } from '../ports.ts';

/** As much as eight databases use by themselves. */
export const walBudgetBytes = 128 * 1024 * 1024;
/** After a reader or a transaction has blocked a checkpoint. The time doubles with each further one. */
const retryMs = { first: 1000, max: 16_000 };

/** The WAL file of one database. */
export interface BudgetedWal {
  /** Records the size of the file. */
  report(bytes: number): void;
  close(): void;
}

/** Asks the writer to empty the file. The new size is reported before `done`, unless the call has failed. */
type Checkpoint = (done: () => void) => void;

interface Account {
  readonly checkpoint: Checkpoint;
  bytes: number;
  /** Its bytes do not count while a checkpoint is in flight or blocked, because the other files cannot make up for them. */
  isExempt: boolean;
  retryMs: number;
  retry: TimerHandle | null;
}

export const createWalBudget = ({ backgroundClock }: SqlPorts): WalBudget => new WalBudget(backgroundClock);

export class WalBudget {
  readonly #clock: Clock;
  readonly #accounts = new Set<Account>();
  /** Of the accounts that are not exempt. */
  #bytes = 0;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  open(checkpoint: Checkpoint): BudgetedWal {
    const account: Account = { checkpoint, bytes: 0, isExempt: false, retryMs: retryMs.first, retry: null };
    this.#accounts.add(account);
    return {
      report: (bytes) => {
        if (!account.isExempt) this.#bytes += bytes - account.bytes;
        account.bytes = bytes;
        if (bytes === 0) account.retryMs = retryMs.first;
        if (bytes === 0 && account.retry !== null) this.#count(account);
        this.#enforce();
      },
      close: () => {
        account.retry?.cancel();
        account.retry = null;
        this.#exempt(account);
        this.#accounts.delete(account);
      },
    };
  }

  #enforce(): void {
    while (this.#bytes > walBudgetBytes) {
      const largest = [...this.#accounts]
        .filter(({ isExempt }) => !isExempt)
        .reduce((best, account) => (account.bytes > best.bytes ? account : best));
      this.#exempt(largest);
      largest.checkpoint(() => this.#checkpointed(largest));
    }
  }

  #checkpointed(account: Account): void {
    if (!this.#accounts.has(account)) return;
    if (account.bytes === 0) return this.#count(account);
    account.retry = this.#clock.setTimer(account.retryMs, () => {
      this.#count(account);
      this.#enforce();
    });
    account.retryMs = Math.min(2 * account.retryMs, retryMs.max);
  }

  #exempt(account: Account): void {
    if (!account.isExempt) this.#bytes -= account.bytes;
    account.isExempt = true;
  }

  #count(account: Account): void {
    account.retry?.cancel();
    account.retry = null;
    account.isExempt = false;
    this.#bytes += account.bytes;
  }
}
