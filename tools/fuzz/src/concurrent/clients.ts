/** Clients that run random transactions, and record what they see. */
import { ClusterError } from '@cluster/core';
import type { World } from '@cluster/sim';
import { type LibsqlClient, libsqlClient, type LibsqlResultSet } from '@cluster/sql';
import type { Manager } from '../sql-nodes.ts';
import { errorText, type Observed, type Operation, resultText } from './serial-order.ts';
import { Workload } from './workload.ts';

interface Failure {
  readonly code?: string;
  readonly reason?: string;
  readonly statementIndex?: number;
  readonly cause?: unknown;
}

const textOf = ({ rows, rowsAffected }: LibsqlResultSet): string => resultText(rows, rowsAffected);
const done = resultText([], 0);

/** The history that all clients share. */
export class History {
  readonly operations: Operation[] = [];
  readonly workload: Workload;
  #events = 0;

  constructor(world: World) {
    this.workload = new Workload(world.prng);
  }

  /** Until it ends, its outcome is unknown. */
  begin(client: string, steps: Observed[], stopsAtError = false): Operation {
    const operation = { client, began: this.now(), ended: Infinity, steps, stopsAtError };
    this.operations.push(operation);
    return operation;
  }

  now(): number {
    return ++this.#events;
  }
}

/** Thrown into a client whose node has crashed. Its promises continue in the simulation, but a real one would have seen nothing more. */
class Crashed extends Error {}

export class Client {
  readonly #world: World;
  readonly #history: History;
  readonly #node: string;
  readonly #client: LibsqlClient;
  readonly #isAlive: () => boolean;

  constructor(world: World, history: History, node: string, manager: Manager, isAlive: () => boolean) {
    this.#world = world;
    this.#history = history;
    this.#node = node;
    this.#client = libsqlClient(manager, { transactionMaxMs: 4000 });
    this.#isAlive = isAlive;
  }

  /** Runs operations until the time is over, or its node crashes. */
  async run(endMs: number, thinkMs: number): Promise<void> {
    const { prng } = this.#world;
    const { workload } = this.#history;
    try {
      while (this.#world.nowMs < endMs) {
        await this.#think(prng.exponential(thinkMs));
        const choice = prng.float();
        if (choice < 0.6) await this.#transaction();
        else if (choice < 0.7) await this.#batch(workload.body(0.7, false));
        else await this.statement(workload.write());
        // What the client has just seen must be visible to its next read.
        if (prng.chance(0.5)) await this.statement(workload.query());
      }
    } catch (error) {
      if (!(error instanceof Crashed)) this.#world.fail('errors are foreseen', String(error));
    }
  }

  /** @returns whether it has a result. */
  async statement(sql: string): Promise<boolean> {
    const step: Observed = { sql, result: null };
    const operation = this.#history.begin(this.#node, [step]);
    const outcome = await this.#attempt(this.#client.execute(sql).then(textOf));
    if (typeof outcome === 'string') [step.result, operation.ended] = [outcome, this.#history.now()];
    else if (outcome.code === 'SQLITE_BUSY' || sql.startsWith('SELECT')) operation.steps = [];
    return typeof outcome === 'string';
  }

  async #batch(body: readonly string[]): Promise<void> {
    const steps = ['BEGIN', ...body, 'COMMIT'].map((sql): Observed => ({ sql, result: null }));
    const operation = this.#history.begin(this.#node, steps, true);
    let failedAt = body.length;
    const outcome = await this.#attempt(
      this.#client.batch([...body], 'write').then(
        (sets) => {
          for (const [at, text] of [done, ...sets.map(textOf)].entries())
            (steps[at] as Observed).result = text;
          return done;
        },
        (error: unknown) => {
          failedAt = (error as Failure).statementIndex ?? failedAt;
          throw error;
        },
      ),
    );
    if (typeof outcome !== 'string') {
      if (outcome.code === 'SQLITE_BUSY') steps.length = 0;
      return;
    }
    steps.length = failedAt + 2;
    (steps.at(-1) as Observed).result = outcome;
    operation.ended = this.#history.now();
    this.#world.counters.add('batches');
  }

  /** Its results are provisional until a constraint error, a rollback or a commit confirms them. */
  async #transaction(): Promise<void> {
    const { prng, counters } = this.#world;
    const operation = this.#history.begin(this.#node, []);
    const { operations } = this.#history;
    const mode = prng.pick(['write', 'write', 'deferred', 'read'] as const);
    const beginning = this.#client.transaction(mode);
    if ((await this.#attempt(beginning.then(() => done))) !== done) return;
    const transaction = await beginning;
    const seen: Observed[] = [{ sql: 'BEGIN', result: done }];
    const body = this.#history.workload.body(mode === 'read' ? 0 : 0.6, true);
    for (const sql of [...body, prng.chance(0.7) ? 'COMMIT' : 'ROLLBACK']) {
      // Rarely for longer than a transaction keeps the write lock.
      if (prng.chance(0.3)) await this.#think(prng.exponential(prng.chance(0.01) ? 2000 : 2));
      // The commit may be applied without a response.
      const commit =
        sql === 'COMMIT' ? { ...operation, steps: [...seen, { sql, result: done }], ended: Infinity } : null;
      if (commit !== null) operations.push(commit);
      const outcome = await this.#attempt(
        sql === 'ROLLBACK' ? transaction.rollback().then(() => done) : transaction.execute(sql).then(textOf),
      );
      if (commit !== null && (typeof outcome === 'string' || outcome.code === 'SQLITE_BUSY'))
        commit.steps = [];
      if (typeof outcome !== 'string') break;
      seen.push({ sql, result: outcome });
      const isError = outcome.startsWith(errorText(''));
      if (isError) counters.add('constraintErrors');
      else if (sql === 'COMMIT' || sql === 'ROLLBACK')
        counters.add(sql === 'COMMIT' ? 'commits' : 'rollbacks');
      // Up to a constraint error, it must also hold as a transaction that was rolled back there.
      if (isError || transaction.closed)
        operations.push({ ...operation, steps: [...seen], ended: this.#history.now() });
      if (transaction.closed) break;
    }
    await this.#attempt(transaction.rollback().then(() => done));
  }

  /** @returns the result or constraint error as text, or any other failure. @throws Crashed */
  async #attempt(call: Promise<string>): Promise<string | Failure> {
    const outcome = await call.catch((error: unknown) => error as Failure);
    await this.#think(0);
    if (typeof outcome === 'string') return outcome;
    const { code, reason = '', cause } = outcome;
    if (code === 'SQLITE_CONSTRAINT') return errorText(reason);
    const isForeseen =
      code === 'SQLITE_BUSY' ||
      (ClusterError.is(cause) ? cause.fault !== 'bug' : code?.startsWith('MANAGER_'));
    if (isForeseen !== true || code === 'SQLITE_ERROR')
      throw new Error(`${code}: ${reason}`, { cause: outcome });
    this.#world.counters.add(code === 'SQLITE_BUSY' ? 'busy' : 'otherErrors');
    await this.#think(10);
    return outcome;
  }

  /** A client is paused with its node. @throws Crashed */
  async #think(ms: number): Promise<void> {
    if (ms > 0) await this.#world.wait(ms);
    while (this.#isAlive() && this.#world.isPaused(this.#node)) await this.#world.wait(50);
    if (!this.#isAlive()) throw new Crashed();
  }
}
