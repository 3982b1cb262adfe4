/**
 * Enforces the contract of `Participant` on an application's participant. It gets one call at a time for each transaction. Each call
 * completes once, in time, and with a value of the right type. Any other behaviour becomes a typed error.
 */
import {
  type Clock,
  ClusterError,
  describeError,
  type Done,
  type ErrorDetails,
  isPromise,
  type Outcome,
  type TimerHandle,
} from '@cluster/core';
import { transactionsError } from '../errors.ts';
import type { Participant, Statement, TransactionOutcome, Vote } from '../ports/participant.ts';
import { isSqlValue } from '../sql/sql-values.ts';
import type { StatementResult } from '../sql/sql.ts';

/** The participant to wrap, and its timeout. */
export interface CheckedParticipantOptions {
  readonly name: string;
  readonly participant: Participant;
  readonly clock: Clock;
  /** How long a call may take. */
  readonly callTimeoutMs: number;
}

/** Wraps a participant of the application, so that each call completes once, within the timeout, and with a valid value. */
export class CheckedParticipant implements Participant {
  readonly #options: CheckedParticipantOptions;
  /** The calls of each transaction, in order. The first call of a list is in flight. */
  readonly #queues = new Map<string, (() => void)[]>();

  constructor(options: CheckedParticipantOptions) {
    this.#options = options;
  }

  work(id: string, statement: Statement, done: Done<StatementResult>): void {
    this.#enqueue<unknown>(
      id,
      'work',
      (answer) => this.#options.participant.work(id, statement, answer),
      (outcome) => {
        if (!outcome.ok) return done(outcome);
        if (isStatementResult(outcome.value)) return done({ ok: true, value: outcome.value });
        done(this.#failed('returned an invalid result from work'));
      },
    );
  }

  prepare(id: string, done: Done<Vote>): void {
    this.#enqueue<unknown>(
      id,
      'prepare',
      (answer) => this.#options.participant.prepare(id, answer),
      (outcome) => {
        if (!outcome.ok) return done(outcome);
        const { value } = outcome;
        if (value === 'yes' || value === 'no') return done({ ok: true, value });
        done(this.#failed("returned neither 'yes' nor 'no' from prepare"));
      },
    );
  }

  finish(id: string, outcome: TransactionOutcome, done: Done<void>): void {
    this.#enqueue<void>(
      id,
      'finish',
      (answer) => this.#options.participant.finish(id, outcome, answer),
      done,
    );
  }

  inDoubt(done: Done<readonly string[]>): void {
    this.#call<unknown>(
      'inDoubt',
      (answer) => this.#options.participant.inDoubt(answer),
      (outcome) => {
        if (!outcome.ok) return done(outcome);
        const { value } = outcome;
        if (Array.isArray(value) && value.every((id) => typeof id === 'string'))
          return done({ ok: true, value });
        done(this.#failed('did not return an array of transaction IDs from inDoubt'));
      },
    );
  }

  #enqueue<T>(id: string, what: keyof Participant, start: (done: Done<T>) => void, done: Done<T>): void {
    const begin = (): void =>
      this.#call<T>(what, start, (outcome) => {
        done(outcome);
        const queue = this.#queues.get(id);
        queue?.shift();
        const [next] = queue ?? [];
        if (next === undefined) this.#queues.delete(id);
        else next();
      });
    const queue = this.#queues.get(id);
    if (queue !== undefined) return void queue.push(begin);
    this.#queues.set(id, [begin]);
    begin();
  }

  /** Completes once: with the first response, with the thrown error, or at the timeout. */
  #call<T>(what: keyof Participant, start: (done: Done<T>) => void, done: Done<T>): void {
    const { clock, callTimeoutMs } = this.#options;
    let timer: TimerHandle | null = null;
    let isOver = false;
    const end = (outcome: Outcome<T>): void => {
      if (isOver) return;
      isOver = true;
      timer?.cancel();
      done(outcome);
    };
    timer = clock.setTimer(callTimeoutMs, () =>
      // Retrying the call is safe, and the participant may be faster next time.
      end(this.#failed(`did not complete ${what} within ${callTimeoutMs} ms`, { retry: 'safe' })),
    );
    const threw = (error: unknown): void =>
      end(
        ClusterError.is(error)
          ? { ok: false, error }
          : this.#failed(`threw in ${what}: ${describeError(error)}`, { cause: error }),
      );
    try {
      const returned: unknown = start((outcome) => {
        if (typeof outcome !== 'object' || outcome === null)
          return end(this.#failed(`completed ${what} without an outcome`));
        if (outcome.ok || ClusterError.is(outcome.error)) return end(outcome);
        end(this.#failed(`failed in ${what}: ${describeError(outcome.error)}`, { cause: outcome.error }));
      });
      if (isPromise(returned)) returned.then(undefined, threw);
    } catch (error) {
      threw(error);
    }
  }

  #failed(problem: string, details: ErrorDetails = {}): { readonly ok: false; readonly error: ClusterError } {
    const message = `The participant ${this.#options.name} ${problem}.`;
    return {
      ok: false,
      error: transactionsError('MANAGER_PARTICIPANT_FAILED', message, { retry: 'useless', ...details }),
    };
  }
}

function isStatementResult(value: unknown): value is StatementResult {
  if (typeof value !== 'object' || value === null) return false;
  const { columns, rows, rowsAffected, lastInsertRowid } = value as Partial<
    Record<keyof StatementResult, unknown>
  >;
  return (
    Array.isArray(columns) &&
    columns.every((name) => typeof name === 'string') &&
    Array.isArray(rows) &&
    rows.every((row) => Array.isArray(row) && row.every(isSqlValue)) &&
    typeof rowsAffected === 'number' &&
    (lastInsertRowid === null || typeof lastInsertRowid === 'number' || typeof lastInsertRowid === 'bigint')
  );
}
