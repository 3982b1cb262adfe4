/**
 * Records the visible outcome of each transaction of the simulated bank, and checks that outcomes do not contradict each other.
 */
import type { World } from '@cluster/sim';
import type { TransactionOutcome } from '@cluster/transactions';

export class BankLedger {
  readonly #world: World;
  /** The outcomes of prepared transactions, by transaction and participant. */
  readonly #outcomes = new Map<string, Map<string, TransactionOutcome>>();
  readonly #told = new Map<string, TransactionOutcome>();

  /** What programs have seen of transactions that they commit. */
  readonly #seen = new Map<string, readonly number[]>();

  constructor(world: World) {
    this.#world = world;
  }

  has(id: string, participant: string, outcome: TransactionOutcome): boolean {
    return this.#outcomes.get(id)?.get(participant) === outcome;
  }

  /** A participant has carried out the outcome of a prepared transaction. */
  carriedOut(id: string, participant: string, outcome: TransactionOutcome): void {
    const outcomes = this.#outcomes.get(id) ?? new Map<string, TransactionOutcome>();
    this.#outcomes.set(id, outcomes.set(participant, outcome));
    for (const [other, theirs] of outcomes)
      if (theirs !== outcome)
        this.#world.fail(
          'a transaction ends alike everywhere',
          `${id} is ${outcome} at ${participant} and ${theirs} at ${other}`,
          { kind: 'transaction', id },
        );
    this.#compareWithTold(id);
  }

  /** A program requests a commit, and relies on these balances. */
  saw(id: string, balances: readonly number[]): void {
    this.#seen.set(id, balances);
  }

  /** The statements of a transaction have been executed for real. */
  ran(id: string, balances: readonly number[]): void {
    const seen = this.#seen.get(id);
    if (seen === undefined) return;
    this.#world.counters.add('programsCommitted');
    if (seen.join() !== balances.join())
      this.#world.fail(
        'a program has seen what it commits',
        `${id} showed ${seen.join()}, and committed ${balances.join()}`,
        { kind: 'transaction', id },
      );
  }

  /** The coordinator has reported a definite outcome to its caller. */
  told(id: string, outcome: TransactionOutcome): void {
    this.#told.set(id, outcome);
    this.#world.counters.add(outcome === 'committed' ? 'transactionsCommitted' : 'transactionsRefused');
    this.#compareWithTold(id);
  }

  #compareWithTold(id: string): void {
    const told = this.#told.get(id);
    for (const [participant, outcome] of this.#outcomes.get(id) ?? [])
      if (told !== undefined && told !== outcome)
        this.#world.fail(
          'what a client was told stays true',
          `${id} was said to be ${told}, and is ${outcome} at ${participant}`,
          { kind: 'transaction', id },
        );
  }
}
