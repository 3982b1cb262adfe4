/** The commits of one replica that have no result yet. Later transactions run on top of them. */

/** A commit from its sealing on. Its fate is also that of the transactions that saw its writes. */
export class PendingCommit {
  /** Whether everything that a transaction on top of it saw is committed; null: not known yet. */
  isCommitted: boolean | null = null;
  readonly #listeners: (() => void)[] = [];

  whenSettled(listener: () => void): void {
    if (this.isCommitted === null) this.#listeners.push(listener);
    else listener();
  }

  settle(isCommitted: boolean): void {
    if (this.isCommitted !== null) return;
    this.isCommitted = isCommitted;
    for (const listener of this.#listeners.splice(0)) listener();
  }
}

export class PendingCommits {
  /** In the order in which they were sealed. */
  readonly #commits: PendingCommit[] = [];

  /** Each commit names the write before it. So if this one is applied, everything under it is. */
  get newest(): PendingCommit | null {
    return this.#commits.at(-1) ?? null;
  }

  add(): PendingCommit {
    const commit = new PendingCommit();
    this.#commits.push(commit);
    commit.whenSettled(() => this.#commits.splice(this.#commits.indexOf(commit), 1));
    return commit;
  }
}
