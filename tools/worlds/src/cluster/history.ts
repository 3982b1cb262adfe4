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
  /** Whether its writes take effect at a later log entry than the one that carries them. */
  isTwoPhase?: boolean;
  /** Only for a single statement: whether its caller is still waiting, and so may retry it. */
  isInFlight?: () => boolean;
  /** For a command or a transaction, which are not expected in a change feed: whether the next cluster could still run all of it. */
  mayRunInNextCluster?: () => boolean;
}

const elementsOf = ({ steps }: Pending): string[] =>
  steps.flatMap((step) => (step[0] === 'append' ? step[2] : []));

export class History {
  #transactions: Pending[] = [];
  /** The histories of one run share their logical clock. */
  #clock = { ticks: 0 };
  /** The data with which the cluster starts, as one transaction before all others. */
  readonly #initial: Pending = { id: 'restore', steps: [], call: -1, return: 0, status: 'ok' };
  #isInitialKnown = true;

  /**
   * Ends this history. A statement that is in flight may take effect here, in the next cluster, or in both. A transaction that has no
   * result yet may begin in either.
   * @returns the next cluster's history.
   */
  next(): History {
    const next = new History();
    next.#clock = this.#clock;
    next.#isInitialKnown = false;
    next.#transactions = this.#transactions.filter(
      (one) => (one.isInFlight ?? one.mayRunInNextCluster)?.() === true,
    );
    this.#transactions = this.#transactions.map((one) =>
      next.#transactions.includes(one) ? { ...one } : one,
    );
    return next;
  }

  /** Learns the initial data from a read of the new cluster, to which clients may have appended already. @returns the initial data. */
  startFrom(lists: Lists): Lists {
    const own = new Set(this.#transactions.flatMap(elementsOf));
    const initial = new Map(
      [...lists].map(([key, list]) => [key, list.slice(0, 1 + list.findLastIndex((one) => !own.has(one)))]),
    );
    for (const [key, list] of initial)
      for (const element of list) this.#initial.steps.push(['append', key, element]);
    const restored = new Set(elementsOf(this.#initial));
    this.#transactions = this.#transactions.filter(
      (one) => !elementsOf(one).some((element) => restored.has(element)),
    );
    this.#isInitialKnown = true;
    return initial;
  }

  /** Whether this cluster is known not to have this element. */
  lacks(element: string): boolean {
    return (
      this.#isInitialKnown &&
      ![this.#initial, ...this.#transactions].some(
        (one) => one.status !== 'fail' && elementsOf(one).includes(element),
      )
    );
  }

  /** The elements of all writes that have been acknowledged so far. */
  acknowledged(): string[] {
    return [this.#initial, ...this.#transactions].filter(({ status }) => status === 'ok').flatMap(elementsOf);
  }

  /** The elements of the single statements that began after `first` had ended, and were acknowledged before `last` began. */
  statementsBetween(first: Pending, last: Pending): string[] {
    return this.#transactions
      .filter(({ isInFlight, status }) => isInFlight !== undefined && status === 'ok')
      .filter((one) => one.call > (first.return ?? Infinity) && (one.return ?? Infinity) < last.call)
      .flatMap(elementsOf);
  }

  /** Its outcome is unknown until {@link end}. */
  begin(id: string): Pending {
    const transaction: Pending = { id, steps: [], call: ++this.#clock.ticks, return: null, status: 'info' };
    this.#transactions.push(transaction);
    return transaction;
  }

  end(transaction: Pending, status: Transaction['status']): void {
    transaction.status = status;
    transaction.return = ++this.#clock.ticks;
  }

  /** The appends have no effect, but what the transaction has read of others counts like a committed read. */
  rolledBack(transaction: Pending): void {
    this.end(transaction, 'fail');
    const { id, steps } = transaction;
    const own = new Set(elementsOf(transaction));
    const reads = steps.flatMap((step): Step[] =>
      step[0] === 'read' ? [['read', step[1], (step[2] ?? []).filter((element) => !own.has(element))]] : [],
    );
    this.#transactions.push({ ...transaction, id: `${id} (rolled back)`, steps: reads, status: 'ok' });
  }

  /** The first anomaly; null if the history is strictly serializable. */
  anomaly(): string | null {
    const [first] = checkListAppend([this.#initial, ...this.#transactions]).anomalies;
    return first === undefined ? null : `${first.name}: ${first.example}`;
  }
}

export const readSteps = (lists: Lists): Step[] => [...lists].map(([key, list]) => ['read', key, [...list]]);
