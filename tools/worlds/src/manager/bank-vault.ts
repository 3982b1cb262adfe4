/**
 * A database outside of the cluster, with the four calls of a participant. Two nodes can reach it, like one PostgreSQL
 * server. Prepared transactions are durable. All others are lost when the node that runs them crashes.
 */
import { type Clock, ClusterError, type Prng } from '@cluster/core';
import type { Participant, Statement, TransactionOutcome, Vote } from '@cluster/transactions';
import type { BankLedger } from './bank-ledger.ts';

export const accounts = 3;
export const openingBalance = 1000;

interface Work {
  /** The amounts that are added to accounts, in the order of the statements. */
  readonly changes: Map<number, number>;
  /** The versions of the accounts that it has read. */
  readonly seen: Map<number, number>;
}

const refused = new ClusterError({
  code: 'SIM_VAULT',
  fault: 'environment',
  message: 'The account is being changed by another transaction.',
  advice: 'None.',
});

export class Vault {
  readonly name: string;
  readonly balances = Array.from({ length: accounts }, () => openingBalance);
  readonly prepared = new Map<string, Work>();
  readonly #versions = Array.from({ length: accounts }, () => 0);
  readonly #ledger: BankLedger;
  readonly #prng: Prng;

  constructor(name: string, ledger: BankLedger, prng: Prng) {
    this.name = name;
    this.#ledger = ledger;
    this.#prng = prng;
  }

  get sum(): number {
    return this.balances.reduce((a, b) => a + b, 0);
  }

  /** The database as a participant for one process. */
  connect(clock: Clock): Participant {
    const open = new Map<string, Work>();
    const later = (run: () => void): void => void clock.setTimer(this.#prng.float() * 4, run);
    return {
      work: (id, statement, done) => later(() => this.#work(open, id, statement, done)),
      prepare: (id, done) =>
        later(() => {
          const vote = this.#prepare(id, open.get(id));
          open.delete(id);
          // The change is done by now, even if the response is lost.
          later(() => done({ ok: true, value: vote }));
        }),
      finish: (id, outcome, done) =>
        later(() => {
          open.delete(id);
          this.#finish(id, outcome);
          later(() => done({ ok: true, value: undefined }));
        }),
      inDoubt: (done) => later(() => done({ ok: true, value: [...this.prepared.keys()] })),
    };
  }

  #isHeld(account: number): boolean {
    return [...this.prepared.values()].some(({ seen }) => seen.has(account));
  }

  #work(
    open: Map<string, Work>,
    id: string,
    { params }: Statement,
    done: Parameters<Participant['work']>[2],
  ): void {
    const [account = 0, amount = 0] = params.map(Number);
    if (this.#isHeld(account)) return done({ ok: false, error: refused });
    const work = open.get(id) ?? { changes: new Map<number, number>(), seen: new Map<number, number>() };
    open.set(id, work);
    if (!work.seen.has(account)) work.seen.set(account, this.#versions[account] ?? 0);
    const change = (work.changes.get(account) ?? 0) + amount;
    work.changes.set(account, change);
    const rows = [[(this.balances[account] ?? 0) + change]];
    done({ ok: true, value: { columns: ['balance'], rows, rowsAffected: 1, lastInsertRowid: null } });
  }

  #prepare(id: string, work: Work | undefined): Vote {
    if (work === undefined) return 'no';
    for (const [account, version] of work.seen)
      if (this.#isHeld(account) || this.#versions[account] !== version) return 'no';
    this.prepared.set(id, work);
    return 'yes';
  }

  #finish(id: string, outcome: TransactionOutcome): void {
    const work = this.prepared.get(id);
    if (work === undefined) return;
    this.prepared.delete(id);
    if (outcome === 'committed')
      for (const [account, change] of work.changes) {
        this.balances[account] = (this.balances[account] ?? 0) + change;
        this.#versions[account] = (this.#versions[account] ?? 0) + 1;
      }
    this.#ledger.carriedOut(id, this.name, outcome);
  }
}
