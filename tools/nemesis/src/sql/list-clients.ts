/** The list-append workload: clients that run random transactions of reads and appends through the libSQL API, and batches of `query()`. */
import { setTimeout as sleep } from 'node:timers/promises';
import type { LibsqlClient, LibsqlInStatement } from '@cluster/sql';
import type { Step, Transaction } from '../history/transaction.ts';
import { below, completed, drawStep, nextId, nowNs, pick, record, statementOf } from './list-steps.ts';
import { type QueryApi, sendBatch } from './query-batches.ts';

export type SqlClient = Pick<LibsqlClient, 'batch' | 'transaction' | 'close'>;

const kinds = (['batch', 'interactive'] as const).flatMap((api) =>
  (['write', 'deferred', 'read'] as const).map((mode) => ({ api, mode })),
);
type Kind = (typeof kinds)[number];

const stepsMax = 5;
const pauseMsMax = 20;
const backoffMs = 200;
const rollbackRate = 0.1;
/** After these errors nothing was written. */
const definiteFailures: ReadonlySet<unknown> = new Set(['SQLITE_BUSY']);

export class ListClients {
  /** Acknowledged transactions with an append. */
  writes = 0;
  readonly #history: string;
  readonly #unusedPaths = new Set<string>();
  readonly #running: readonly Promise<void>[];
  #isClosing = false;

  /**
   * @param connectors by the name of the way to the database. Each gets one client, which connects for each transaction.
   * @param apis the same for `query()`.
   */
  constructor(
    history: string,
    connectors: Readonly<Record<string, () => SqlClient>>,
    apis: Readonly<Record<string, QueryApi>>,
  ) {
    this.#history = history;
    this.#running = [
      ...Object.entries(connectors).map(([name, connect]) => this.#work(name, connect)),
      ...Object.entries(apis).map(([name, api]) => this.#sendBatches(`${name} query`, api)),
    ];
  }

  /** The combinations of connector, API and mode that have not committed a transaction yet. */
  get unusedPaths(): readonly string[] {
    return [...this.#unusedPaths];
  }

  async close(): Promise<void> {
    this.#isClosing = true;
    await Promise.all(this.#running);
  }

  async #sendBatches(via: string, api: QueryApi): Promise<void> {
    this.#unusedPaths.add(via);
    while (!this.#isClosing) {
      const appends = await sendBatch(this.#history, via, api);
      this.writes += appends;
      if (appends > 1) this.#unusedPaths.delete(via);
    }
  }

  async #work(name: string, connect: () => SqlClient): Promise<void> {
    const viaOf = ({ api, mode }: Kind): string => `${name} ${api} ${mode}`;
    for (const kind of kinds) this.#unusedPaths.add(viaOf(kind));
    while (!this.#isClosing) {
      const untried = kinds.filter((one) => this.#unusedPaths.has(viaOf(one)));
      const kind = pick(untried.length > 0 && Math.random() < 0.8 ? untried : kinds);
      const steps = Array.from({ length: 1 + below(stepsMax) }, () => drawStep(kind.mode !== 'read'));
      const begun = { id: nextId(), via: viaOf(kind), steps, call: nowNs() };
      record(this.#history, { ...begun, return: null, status: 'info' });
      const client = connect();
      const outcome = await run(client, kind, steps);
      record(this.#history, { ...begun, ...outcome, return: nowNs() });
      client.close();
      if (outcome.status === 'ok') this.#unusedPaths.delete(begun.via);
      if (outcome.status === 'ok' && steps.some(([step]) => step === 'append')) this.writes++;
      await sleep(outcome.error === undefined ? below(pauseMsMax) : backoffMs);
    }
  }
}

async function run(
  client: SqlClient,
  { api, mode }: Kind,
  steps: Step[],
): Promise<Pick<Transaction, 'status' | 'steps' | 'error'>> {
  let mayHaveCommitted = api === 'batch';
  try {
    if (api === 'batch') {
      const results = await client.batch(steps.map(statementOf), mode);
      return { status: 'ok', steps: steps.map((step, at) => completed(step, results[at]?.rows)) };
    }
    const transaction = await client.transaction(mode);
    try {
      const done: Step[] = [];
      for (const step of steps)
        done.push(completed(step, (await transaction.execute(statementFor(step, done))).rows));
      if (Math.random() < rollbackRate) {
        await transaction.rollback();
        return { status: 'fail', steps };
      }
      mayHaveCommitted = true;
      await transaction.commit();
      return { status: 'ok', steps: done };
    } finally {
      transaction.close();
    }
  } catch (error) {
    const { code, message } = error as { readonly code?: unknown; readonly message?: unknown };
    const status = mayHaveCommitted && !definiteFailures.has(code) ? 'info' : 'fail';
    return { status, steps, error: String(message).slice(0, 160) };
  }
}

/** After a read, an append is a read-modify-write in the client. It would lose elements if the read were not protected. */
function statementFor(step: Step, done: readonly Step[]): LibsqlInStatement {
  const latest = done.findLast(([, key]) => key === step[1]);
  if (step[0] !== 'append' || latest?.[0] !== 'read') return statementOf(step);
  return { sql: 'REPLACE INTO lists VALUES (?, ?)', args: [step[1], [...(latest[2] ?? []), step[2]].join()] };
}
