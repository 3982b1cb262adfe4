/** The extra work of a node in `demo --bank`: runs its tellers, and counts the money that its replicas hold. */
import type { ClusterNetworkManager } from '@cluster/manager/node';
import { type Branch, branches, groupOf, sumOf } from './accounts.ts';
import { type TellerReport, Tellers } from './tellers.ts';

/** What is in the replicas of one node, in cents. */
export interface Count {
  readonly sums: Readonly<Record<Branch, number>>;
  readonly inDoubt: readonly string[];
}

export interface BankReport {
  readonly tellers: TellerReport;
  readonly isFounded: boolean;
  readonly isOpen: boolean;
  /** The last count; null before the first. */
  readonly count: Count | null;
}

const reportMs = 200;

export class BankNode {
  readonly #manager: ClusterNetworkManager;
  readonly #tellers: Tellers;
  readonly #tell: (report: BankReport) => void;
  #isFounded = false;
  #isOpen = false;
  #count: Count | null = null;

  constructor(manager: ClusterNetworkManager, tell: (report: BankReport) => void) {
    this.#manager = manager;
    this.#tellers = new Tellers(manager);
    this.#tell = tell;
  }

  async act(act: 'found' | 'open' | 'close' | 'count'): Promise<void> {
    switch (act) {
      case 'found':
        await this.#tellers.found();
        this.#isFounded = true;
        break;
      case 'open':
        this.#tellers.open();
        this.#isOpen = true;
        setInterval(() => this.#report(), reportMs).unref();
        break;
      case 'close':
        await this.#tellers.close();
        this.#isOpen = false;
        break;
      case 'count':
        this.#count = await this.#countMoney();
    }
    this.#report();
  }

  #report(): void {
    const tellers = this.#tellers.report;
    this.#tell({ tellers, isFounded: this.#isFounded, isOpen: this.#isOpen, count: this.#count });
  }

  async #countMoney(): Promise<Count> {
    const sums = await Promise.all(
      branches.map(async (branch) => {
        const { rows } = await this.#manager.read(sumOf, { group: groupOf(branch), timeoutMs: 20_000 });
        return [branch, Number(rows[0]?.[0])] as const;
      }),
    );
    return {
      sums: Object.fromEntries(sums) as Record<Branch, number>,
      inDoubt: await this.#manager.transactions.inDoubt(),
    };
  }
}
