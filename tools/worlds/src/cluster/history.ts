/** What the clients of one cluster have seen, from its bootstrap or restore to its end: a list-append history, as in Elle. */
import { checkListAppend, type Step, type Transaction } from '@cluster/nemesis/history';

export type Lists = ReadonlyMap<number, readonly string[]>;

export interface Pending {
  readonly id: string;
  /** The client adds each step before it sends it. */
  readonly steps: Step[];
  readonly call: number;
  return: number | null;
  status: Transaction['status'];
}

export class History {
  readonly #transactions: Pending[] = [];
  #ticks = 0;

  /** @param restored the lists with which the cluster starts. */
  constructor(restored: Lists = new Map()) {
    const initial = this.begin('restore');
    for (const [key, list] of restored)
      for (const element of list) initial.steps.push(['append', key, element]);
    this.end(initial, 'ok');
  }

  /** Its outcome is unknown until {@link end}. */
  begin(id: string): Pending {
    const transaction: Pending = { id, steps: [], call: ++this.#ticks, return: null, status: 'info' };
    this.#transactions.push(transaction);
    return transaction;
  }

  end(transaction: Pending, status: Transaction['status']): void {
    transaction.status = status;
    transaction.return = ++this.#ticks;
  }

  /** The appends have no effect, but what the transaction has read of others counts like a committed read. */
  rolledBack(transaction: Pending): void {
    this.end(transaction, 'fail');
    const { id, steps } = transaction;
    const own = new Set(steps.flatMap((step) => (step[0] === 'append' ? step[2] : [])));
    const reads = steps.flatMap((step): Step[] =>
      step[0] === 'read' ? [['read', step[1], (step[2] ?? []).filter((element) => !own.has(element))]] : [],
    );
    this.#transactions.push({ ...transaction, id: `${id} (rolled back)`, steps: reads, status: 'ok' });
  }

  /** The first anomaly; null if the history is strictly serializable. */
  anomaly(): string | null {
    const [first] = checkListAppend(this.#transactions).anomalies;
    return first === undefined ? null : `${first.name}: ${first.example}`;
  }
}

export const readSteps = (lists: Lists): Step[] => [...lists].map(([key, list]) => ['read', key, [...list]]);
