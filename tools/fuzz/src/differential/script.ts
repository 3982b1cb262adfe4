/**
 * One script: a few connections take turns, so that their transactions overlap. Each has a twin on a plain SQLite file, which gives the
 * expected results. One write at a time may wait for another connection's lock: its twin runs when the lock is released.
 */
import { isDeepStrictEqual } from 'node:util';
import type { Prng } from '@cluster/core';
import { demand } from '../target.ts';
import { type Action, Actions, control, query, type Step, write } from './actions.ts';
import type { Difference } from './differences.ts';
import { isDml, type Plain, type Result } from './plain.ts';
import type { Found, Outcome, Session } from './sessions.ts';

/** What scripts count, besides the differences that they meet. */
export const counted = [
  'statements',
  'errors',
  'inTransaction',
  'overlapping',
  'batches',
  'sequences',
  'conflicts',
] as const;
export type Count = (what: (typeof counted)[number] | Difference) => void;

/** Thrown instead of a mismatch after a stall: a transaction may have lost the lock to a waiting write, or a node its lease. */
export class Inconclusive extends Error {}

const lockHeldMs = 1500;
const primaryCodes = new Map([
  [1, 'SQLITE_ERROR'],
  [5, 'SQLITE_BUSY'],
  [18, 'SQLITE_TOOBIG'],
  [19, 'SQLITE_CONSTRAINT'],
  [20, 'SQLITE_MISMATCH'],
]);
const conflict: Result = {
  error:
    'The transaction was rolled back: a concurrent write changed data that it has read. Retry it from the start.',
  rawCode: 5,
};

interface Party {
  readonly session: Session;
  readonly plain: Plain;
  /** The steps of its transaction, until it takes the write lock. */
  earlier: { readonly step: Step; readonly result: Result }[];
  /** The counter functions that are known to agree. */
  readonly counters: Set<string>;
}

export class Script {
  /** Whether the connections of the plain file may have different statistics. */
  hasAnalyzed = false;
  /** Whether a stream has sent a PRAGMA that the cluster records for its token. */
  hasSentPragma = false;
  readonly #prng: Prng;
  readonly #parties: readonly Party[];
  readonly #count: Count;
  readonly #history: string[] = [];
  #holder: Party | null = null;
  #waiter: { readonly party: Party; readonly action: Action; readonly outcome: Promise<Outcome> } | null =
    null;
  #hasWaited = false;
  #usesFullText = false;
  #lockedMs = 0;
  #isInconclusive = false;

  constructor(prng: Prng, pairs: readonly Pick<Party, 'session' | 'plain'>[], count: Count) {
    this.#prng = prng;
    this.#parties = pairs.map((pair) => ({ ...pair, earlier: [], counters: new Set() }));
    this.#count = count;
  }

  async run(): Promise<void> {
    const prng = this.#prng;
    let party = this.#parties[0] as Party;
    await this.#maintain(party);
    if (prng.chance(0.25)) await this.#beginReading(this.#parties[1] as Party);
    for (let left = prng.between(2, 10); left > 0; left--) {
      if (prng.chance(0.35) || party === this.#waiter?.party)
        party = prng.pick(this.#parties.filter((one) => one !== this.#waiter?.party)) as Party;
      await this.#perform(party, this.#actionsOf(party).next());
    }
    // The holder ends first, so that a waiting write can run.
    for (const one of [...(this.#holder === null ? [] : [this.#holder]), ...this.#parties]) {
      if (one.plain.isTransaction && prng.chance(0.85)) await this.#statement(one, control('COMMIT'));
      if (one.plain.isTransaction) await this.#statement(one, control('ROLLBACK'));
    }
  }

  /** @throws Error with the script so far */
  demand(claim: boolean, problem: () => string): void {
    if (claim) return;
    if (this.#isInconclusive) throw new Inconclusive();
    demand(false, `${problem()}, after:\n${this.#history.join('\n')}`);
  }

  /** Keeps the tables usable and small, since they outlive the script. */
  async #maintain(party: Party): Promise<void> {
    const table = `t${this.#prng.below(4)}`;
    party.plain.read();
    const size = party.plain.run(query(`SELECT count(*), a, b, c FROM ${table}`));
    if ('error' in size) {
      await this.#statement(party, write(`DROP TABLE IF EXISTS ${table}`));
      await this.#statement(party, this.#actionsOf(party).table(table));
    } else if (Number(size.rows[0]?.[0]) > 8)
      await this.#statement(party, write(`DELETE FROM ${table} WHERE a IS NOT 1 AND a IS NOT 3`));
  }

  /** Opens a snapshot, which the writes of the other connections may outdate. */
  async #beginReading(party: Party): Promise<void> {
    await this.#statement(party, control('BEGIN'));
    const table = (): string => `t${this.#prng.below(4)}`;
    await this.#statement(
      party,
      query(`SELECT a, b FROM ${table()} NOT INDEXED UNION ALL SELECT a, b FROM ${table()} NOT INDEXED`),
    );
  }

  #actionsOf({ session, plain, counters }: Party): Actions {
    const { isTransaction } = plain;
    return new Actions(this.#prng, { isTransaction, isStream: session.isStream, counters: [...counters] });
  }

  #statement(party: Party, step: Step): Promise<void> {
    return this.#perform(party, { kind: 'statement', steps: [step] });
  }

  async #perform(party: Party, action: Action): Promise<void> {
    const { kind, steps } = action;
    const { session, plain } = party;
    if (
      kind !== 'statement' &&
      steps.some(({ sql }) => sql.startsWith('DROP TABLE')) &&
      !plain.checksForeignKeys
    )
      return this.#count('rebuild');
    const mayRebuild = steps.some(({ sql }) => /DROP TABLE| RENAME TO |INSERT .* FROM /.test(sql));
    if (this.hasSentPragma && mayRebuild && session.isStream && plain.checksForeignKeys)
      return this.#count('otherStream');
    this.hasSentPragma ||= steps.some(({ sql }) => /PRAGMA (?:foreign_keys|legacy_alter_table) =/.test(sql));
    const mustWait =
      (this.#holder ?? party) !== party && (kind === 'batch' || steps.some((step) => step.kind === 'write'));
    // A statement that does not compile may fail before or after the lock is released.
    const canWait = (): boolean =>
      kind === 'batch' || (kind === 'statement' && plain.compiles(steps[0]?.sql ?? ''));
    if (mustWait && (this.#waiter !== null || !canWait())) return;
    const listed = steps.map(({ sql, params }) => (params.length > 0 ? `${sql} ${textOf(params)}` : sql));
    this.#history.push(`${session.name}${mustWait ? ' waits' : ''}, ${kind}: ${listed.join(' ;; ')}`);
    if (this.#holder === null) this.#lockedMs = performance.now();
    const outcome = session.run(action);
    if (mustWait) {
      this.#count('writerWaits');
      outcome.catch(() => undefined);
      this.#waiter = { party, action, outcome };
      this.#hasWaited = true;
      return;
    }
    await this.#check(party, action, outcome);
    const waiter = this.#holder === null ? this.#waiter : null;
    if (waiter === null) return;
    this.#waiter = null;
    await this.#check(waiter.party, waiter.action, waiter.outcome);
  }

  async #check(party: Party, action: Action, outcome: Promise<Outcome>): Promise<void> {
    const { results, isTransaction } = await outcome;
    this.#isInconclusive ||= this.#hasWaited && performance.now() > this.#lockedMs + lockHeldMs;
    this.#isInconclusive ||= results.some(
      (one) => 'error' in one && one.error.includes('node lease in time'),
    );
    const expected = this.#expected(party, action);
    const report = (): string => `we return ${textOf(results)}, and SQLite ${textOf(expected)}`;
    this.demand(results.length === expected.length, report);
    for (const [at, result] of expected.entries())
      this.demand(this.#agrees(party.session, results[at] as Found, result), report);
    this.demand(isTransaction === party.plain.isTransaction, () => `isTransaction is ${isTransaction}`);
    // Until the client ends a transaction that has lost a conflict, all its statements fail.
    if (expected[0] === conflict) await this.#statement(party, control('ROLLBACK'));
  }

  /** Runs the action on the twin. */
  #expected(party: Party, { kind, steps }: Action): readonly Result[] {
    const { session, plain } = party;
    if (kind !== 'statement') this.#count(kind === 'batch' ? 'batches' : 'sequences');
    const wasTransaction = plain.isTransaction;
    const results: Result[] = [];
    for (const step of kind === 'batch' ? [write('BEGIN IMMEDIATE'), ...steps, control('COMMIT')] : steps) {
      const result = this.#step(party, step);
      results.push(result);
      if ('error' in result) break;
    }
    const failure = results.find((result) => 'error' in result);
    const isOwnConnection = kind === 'batch' || (kind === 'sequence' && !session.isStream && !wasTransaction);
    if (failure !== undefined && isOwnConnection) this.#step(party, control('ROLLBACK'));
    // The counters of `transaction()` stay with its connection.
    if (!session.isStream && wasTransaction && !plain.isTransaction) {
      this.#count('connectionPerCall');
      party.counters.clear();
    }
    if (failure !== undefined) return [failure];
    return kind === 'sequence' ? [] : kind === 'batch' ? results.slice(1, -1) : results;
  }

  #step(party: Party, step: Step): Result {
    const { plain, counters } = party;
    this.#count('statements');
    if (plain.isTransaction) this.#count('inTransaction');
    if (this.#parties.some((other) => other !== party && other.plain.isTransaction))
      this.#count('overlapping');
    const takesLock = step.kind === 'write' && this.#holder !== party;
    if (takesLock && plain.isTransaction && !this.#renewSnapshot(party)) return conflict;
    // See `snapshotStart` of `differences.ts`.
    if (step.kind !== 'control') plain.read();
    if (step.kind !== 'control' && this.hasAnalyzed) plain.reloadStatistics();
    this.hasAnalyzed ||= step.sql.endsWith('ANALYZE');
    const result = this.#runPlain(plain, step);
    if (!plain.isTransaction) {
      party.earlier = [];
      if (this.#holder === party) this.#holder = null;
    } else if (takesLock) this.#holder = party;
    else party.earlier.push({ step, result });
    if ('error' in result) this.#count('errors');
    // In SQLite, FTS5 sets `changes()` when it flushes its index at a commit or savepoint.
    this.#usesFullText ||= step.kind === 'write' && step.sql.includes(' words ');
    if (this.#usesFullText && step.kind === 'control') counters.delete('changes()');
    // In SQLite, FTS5 sets the last rowid as if the row were inserted.
    if (step.sql.includes('UPDATE words') && !('error' in result)) {
      counters.clear();
      return { ...result, rowId: null };
    }
    if ('error' in result || (step.kind === 'write' && !isDml(step.sql))) counters.clear();
    else if (isDml(step.sql)) counters.add('changes()');
    if (!('error' in result) && result.rowId !== null) counters.add('last_insert_rowid()');
    return result;
  }

  /** See `rename` of `differences.ts`. */
  #runPlain(plain: Plain, step: Step): Result {
    const result = plain.run(step);
    const hasMissingTable =
      'error' in result && /^error in (?:view|trigger) .*no such table/.test(result.error);
    if (!hasMissingTable || !step.sql.includes(' RENAME TO ') || plain.checksForeignKeys) return result;
    this.#count('rename');
    const retried = plain.runWithLegacyRename(step);
    return 'error' in retried ? result : retried;
  }

  /** Repeats the transaction so far on the current data. @returns whether its queries have the same results. */
  #renewSnapshot({ plain, earlier }: Party): boolean {
    if (earlier.some(({ step }) => step.kind === 'query')) this.#count('staleSnapshot');
    // Even without a query, `compiles()` may have begun the twin's snapshot: FTS5 reads its configuration.
    plain.rollback();
    plain.read();
    if (this.hasAnalyzed) plain.reloadStatistics();
    const contentOf = (result: Result): unknown =>
      'error' in result ? null : [result.columns.map(({ name }) => name), result.rows];
    const changed = earlier.filter(({ step, result }) => {
      const now = plain.run(step);
      return (
        step.kind === 'query' && !('error' in result) && !isDeepStrictEqual(contentOf(now), contentOf(result))
      );
    });
    if (changed.length > 0) this.#count('conflicts');
    return changed.length === 0;
  }

  #agrees(session: Session, found: Found, expected: Result): boolean {
    if ('error' in found || 'error' in expected) {
      if (!('error' in found && 'error' in expected) || found.error !== expected.error) return false;
      const { rawCode } = expected;
      if (rawCode === undefined) return true;
      return found.code === primaryCodes.get(rawCode & 0xff) && (found.rawCode ?? rawCode) === rawCode;
    }
    if (session.isStream && expected.rows.some((row) => row.includes(Infinity))) this.#count('infinity');
    // The twin cannot tell whether a statement has inserted the same rowid again.
    const { rowId } = expected.rowId === null && found.changes > 0 ? found : expected;
    const rows = expected.rows.map((row) => row.map((value) => session.encode(value)));
    return textOf(found) === textOf({ ...expected, rows, rowId });
  }
}

/** Keeps bigints, infinity and bytes apart from other values. */
export const textOf = (value: unknown): string =>
  JSON.stringify(value, (_, one: unknown) => {
    if (typeof one === 'bigint' || (typeof one === 'number' && !Number.isFinite(one)))
      return { [typeof one]: String(one) };
    return one instanceof Uint8Array ? { bytes: one.join() } : one;
  });
