/** The load at each node: a teller that moves random amounts between random accounts of two branches, and now and then adds up everything. */
import { appendFileSync } from 'node:fs';
import { setTimeout as sleep } from 'node:timers/promises';
import { ClusterError } from '@cluster/core';
import type { ClusterNetworkManager } from '@cluster/manager/node';
import { type Evidence, formatEvidence } from '../history/evidence.ts';
import { accounts, branches } from './bank.ts';

const timeoutMs = 20_000;
const pauseMs = 25;
const auditEvery = 15;

const below = (count: number): number => Math.floor(Math.random() * count);

export class Teller {
  readonly #manager: ClusterNetworkManager;
  readonly #evidence: string;
  #working: Promise<void> | null = null;
  #isClosing = false;
  transfers = 0;

  constructor(manager: ClusterNetworkManager, evidence: string) {
    this.#manager = manager;
    this.#evidence = evidence;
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
        if (i % auditEvery === 0) this.#write({ type: 'audit', sum: await this.#audit() });
        else {
          await this.#transfer(id);
          this.#write({ type: 'transfer', id, outcome: 'committed' });
          this.transfers++;
        }
      } catch (error) {
        // A transfer of unknown outcome is not recorded: it is atomic either way.
        const retry = ClusterError.is(error) ? error.retry : 'useless';
        if (retry === 'safe') this.#write({ type: 'transfer', id, outcome: 'refused' });
        if (retry === 'useless')
          this.#write({ type: 'failure', what: ClusterError.is(error) ? error.line : String(error) });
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
          await transaction.query('move', [below(accounts), change, id], { participant: branches[at] ?? '' });
      },
      { timeoutMs },
    );
  }

  #audit(): Promise<number> {
    return this.#manager.transactions.run(
      async (transaction) => {
        let sum = 0;
        for (const participant of branches)
          sum += Number((await transaction.query('sum', [], { participant })).rows[0]?.[0]);
        return sum;
      },
      { timeoutMs },
    );
  }

  /** Synchronous: this process may be killed at any moment, and its evidence must survive. */
  #write(evidence: Evidence): void {
    appendFileSync(this.#evidence, formatEvidence(evidence));
  }
}
