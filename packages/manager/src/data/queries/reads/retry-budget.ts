/**
 * A retry budget, as in Finagle: a fraction of the first attempts of the last ten seconds, plus a floor for callers with
 * little traffic. Without it, a brownout turns into a retry storm.
 */
const windowMs = 10_000;
const slots = 10;
const slotMs = windowMs / slots;

export interface RetryBudgetOptions {
  /** Retries per first attempt. */
  readonly ratio: number;
  /** Further retries per second. */
  readonly perSecond: number;
}

export class RetryBudget {
  readonly #options: RetryBudgetOptions;
  /** Balance of each second: deposits less withdrawals. A slot is cleared when it is used for another second. */
  readonly #balance = new Float64Array(slots);
  /** The budget from which a shard borrows. */
  readonly #lender: RetryBudget | undefined;
  #slot: number;

  constructor(options: RetryBudgetOptions, nowMs: number, lender?: RetryBudget) {
    this.#lender = lender;
    this.#options = options;
    this.#slot = Math.floor(nowMs / slotMs);
    // After a start, a node may retry as often as later.
    this.#balance.fill((options.perSecond * slotMs) / 1000);
  }

  /**
   * The budget of a shard. It keeps what its own reads earn, and borrows from this one while it owes less than is left here. So a lost shard
   * cannot use up the retries of the others, and the floor does not grow with the number of shards.
   */
  forShard(nowMs: number): RetryBudget {
    return new RetryBudget({ ratio: this.#options.ratio, perSecond: 0 }, nowMs, this);
  }

  /** Records a first attempt. */
  deposit(nowMs: number): void {
    this.#advance(nowMs);
    this.#add(this.#options.ratio);
  }

  /** Whether one retry may be made now; counts it if so. */
  withdraw(nowMs: number): boolean {
    this.#advance(nowMs);
    if (this.available < 1 && !this.#borrow(nowMs)) return false;
    this.#add(-1);
    return true;
  }

  #borrow(nowMs: number): boolean {
    const lender = this.#lender;
    if (lender === undefined) return false;
    lender.#advance(nowMs);
    return lender.available + this.available >= 1 && lender.withdraw(nowMs);
  }

  get available(): number {
    return this.#balance.reduce((sum, value) => sum + value, 0);
  }

  #add(amount: number): void {
    const i = this.#slot % slots;
    this.#balance[i] = (this.#balance[i] ?? 0) + amount;
  }

  #advance(nowMs: number): void {
    const slot = Math.floor(nowMs / slotMs);
    for (let i = Math.max(this.#slot + 1, slot - slots + 1); i <= slot; i++) {
      this.#balance[i % slots] = (this.#options.perSecond * slotMs) / 1000;
    }
    this.#slot = Math.max(this.#slot, slot);
  }
}
