/**
 * The load of `demo --bank`, at each node: tellers that move random amounts between random accounts of two branches, and an auditor
 * that adds up all branches in one transaction. The auditor must see the same total every time, while transfers are in flight and
 * nodes die.
 */
import { setTimeout as sleep } from 'node:timers/promises';
import { ClusterError, describeError } from '@cluster/core';
import type { Transaction } from '@cluster/manager';
import type { ClusterNetworkManager } from '@cluster/manager/node';
import { accountsEach, type Branch, branches, openingBalance, sumOf, totalCents } from './accounts.ts';

export interface TellerReport {
  readonly transfers: number;
  /** Transfers with an unknown outcome. They are atomic, so the total is unaffected. */
  readonly unknown: number;
  /** Transfers and audits that timed out because of conflicts with other transactions or a dead node. They had no effect. */
  readonly givenUp: number;
  readonly failed: number;
  readonly audits: number;
  /** Audits that saw a different total. */
  readonly wrongSums: number;
  readonly lastError: string | null;
}

const tellers = 1;
const timeoutMs = 20_000;
const pauseMs = { teller: 20, auditor: 2000 };

const below = (count: number): number => Math.floor(Math.random() * count);

export class Tellers {
  readonly #manager: ClusterNetworkManager;
  readonly #report = {
    transfers: 0,
    unknown: 0,
    givenUp: 0,
    failed: 0,
    audits: 0,
    wrongSums: 0,
    lastError: null as string | null,
  };
  #working: Promise<unknown> | null = null;
  #isOpen = false;

  constructor(manager: ClusterNetworkManager) {
    this.#manager = manager;
  }

  get report(): TellerReport {
    return { ...this.#report };
  }

  /** Creates the funded accounts of all branches in one transaction. */
  async found(): Promise<void> {
    await this.#manager.transactions.run(
      async (transaction) => {
        for (const participant of branches) {
          const run = (sql: string, params: readonly number[] = []) =>
            transaction.query(sql, params, { participant });
          await run(
            'CREATE TABLE account (id INTEGER PRIMARY KEY, cents INTEGER NOT NULL CHECK (cents >= 0))',
          );
          for (let id = 1; id <= accountsEach; id++)
            await run('INSERT INTO account VALUES (?, ?)', [id, openingBalance]);
        }
      },
      { timeoutMs },
    );
  }

  open(): void {
    if (this.#isOpen) return;
    this.#isOpen = true;
    const all = Array.from({ length: tellers }, () => this.#repeat(() => this.#transfer(), pauseMs.teller));
    this.#working = Promise.all([...all, this.#repeat(() => this.#audit(), pauseMs.auditor)]);
  }

  /** Resolves when all in-flight operations have ended. */
  async close(): Promise<void> {
    this.#isOpen = false;
    await this.#working;
  }

  async #repeat(work: () => Promise<void>, restMs: number): Promise<void> {
    while (this.#isOpen) {
      try {
        await work();
      } catch (error) {
        const retry = ClusterError.is(error) ? error.retry : 'useless';
        if (retry === 'unsafe') this.#report.unknown++;
        else if (retry === 'safe') this.#report.givenUp++;
        else {
          this.#report.failed++;
          this.#report.lastError = describeError(error);
        }
      }
      await sleep(restMs);
    }
  }

  async #transfer(): Promise<void> {
    const from = branches[below(branches.length)] as Branch;
    const to = branches.filter((branch) => branch !== from)[below(branches.length - 1)] as Branch;
    const [payer, payee, cents] = [1 + below(accountsEach), 1 + below(accountsEach), 1 + below(5000)];
    const move = async (transaction: Transaction): Promise<void> => {
      const { rows } = await transaction.query('SELECT cents FROM account WHERE id = ?', [payer], {
        participant: from,
      });
      if (Number(rows[0]?.[0]) < cents) return;
      const change = 'UPDATE account SET cents = cents + ? WHERE id = ?';
      await transaction.query(change, [-cents, payer], { participant: from });
      await transaction.query(change, [cents, payee], { participant: to });
    };
    await this.#manager.transactions.run(move, { timeoutMs });
    this.#report.transfers++;
  }

  async #audit(): Promise<void> {
    const add = async (transaction: Transaction): Promise<number> => {
      let sum = 0;
      for (const participant of branches) {
        const { rows } = await transaction.query(sumOf, [], { participant });
        sum += Number(rows[0]?.[0]);
      }
      return sum;
    };
    const sum = await this.#manager.transactions.run(add, { timeoutMs });
    this.#report.audits++;
    if (sum !== totalCents) this.#report.wrongSums++;
  }
}
