/**
 * The load at each node: a teller that moves random amounts between random accounts of two branches, and now and then adds up everything.
 */
import { setTimeout as sleep } from 'node:timers/promises';
import { ClusterError } from '@cluster/core';
import type { ClusterNetworkManager } from '@cluster/manager/node';
import type { Evidence } from '../history/evidence.ts';
import { accounts, branches, statements } from './bank.ts';

const timeoutMs = 20_000;
const pauseMs = 25;
const auditEvery = 15;

const below = (count: number): number => Math.floor(Math.random() * count);

export class Teller {
  readonly #manager: ClusterNetworkManager;
  readonly #testify: (evidence: Evidence) => void;
  #working: Promise<void> | null = null;
  #isClosing = false;
  transfers = 0;

  constructor(manager: ClusterNetworkManager, testify: (evidence: Evidence) => void) {
    this.#manager = manager;
    this.#testify = testify;
  }

  open(): void {
    this.#isClosing = false;
    this.#working ??= this.#work();
  }

  /** Resolves when the in-flight operations have ended. */
  async close(): Promise<void> {
    this.#isClosing = true;
    await this.#working;
    this.#working = null;
  }

  async #work(): Promise<void> {
    for (let i = 1; !this.#isClosing; i++) {
      const id = `${this.#manager.nodeId}.${process.pid}.${i}`;
      try {
        if (i % auditEvery === 0) this.#testify({ type: 'audit', sum: await this.#audit() });
        else {
          await this.#transfer(id);
          this.#testify({ type: 'transfer', id, outcome: 'committed' });
          this.transfers++;
        }
      } catch (error) {
        const retry = ClusterError.is(error) ? error.retry : 'useless';
        if (retry === 'safe') this.#testify({ type: 'transfer', id, outcome: 'refused' });
        if (retry === 'unsafe') this.#testify({ type: 'unknown', id });
        if (retry === 'useless')
          this.#testify({ type: 'failure', what: ClusterError.is(error) ? error.line : String(error) });
      }
      await sleep(pauseMs);
    }
  }

  async #transfer(id: string): Promise<void> {
    const from = below(branches.length);
    const to = (from + 1 + below(branches.length - 1)) % branches.length;
    const amount = 1 + below(100);
    await this.#manager.transactions.run(
      async (transaction) => {
        for (const [at, change] of [
          [from, -amount],
          [to, amount],
        ] as const)
          await transaction.query(statements.move, [change, id, below(accounts)], {
            participant: branches[at] ?? '',
          });
      },
      { timeoutMs },
    );
  }

  #audit(): Promise<number> {
    return this.#manager.transactions.run(
      async (transaction) => {
        let sum = 0;
        for (const participant of branches)
          sum += Number((await transaction.query(statements.sum, [], { participant })).rows[0]?.[0]);
        return sum;
      },
      { timeoutMs },
    );
  }
}
