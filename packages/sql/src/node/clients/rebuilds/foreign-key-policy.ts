/**
 * Decides whether a statement, a batch or a transaction runs with foreign keys on.
 *
 * A table rebuild (https://sqlite.org/lang_altertable.html, section 7) begins with `PRAGMA foreign_keys = OFF`. But libSQL clients open a
 * stream for each statement, so the `DROP TABLE` arrives with foreign keys on, perhaps at another node. Applying the PRAGMA to all writes
 * of its token would corrupt those of other applications. So it applies only to the `DROP TABLE`, and only if its own stream has not used
 * it. In doubt, a statement that would change other tables is refused.
 *
 * The node that accepts the statement decides, and logs an ordinary script. So replicas of any release apply it alike.
 */
import type { ForeignKeys, Step } from '../../../script.ts';
import { randomId } from '../../ports.ts';
import type { ClusterAccess } from '../cluster.ts';
import { defaultFlags, type Flags } from '../pragmas.ts';
import { SqliteError } from '../sqlite-error.ts';
import type { PragmaStatus } from './pragma-record.ts';
import {
  hasKeys,
  hasRows,
  missingParents,
  namedCopy,
  type Query,
  referencesTo,
  usedBy,
} from './schema-queries.ts';
import type { SharedPragma } from './shared-pragmas.ts';
import { formerName, replacesTable, type TableStatement, tableStatements } from './table-statements.ts';

export const oneConnectionAdvice =
  'run the PRAGMAs and the rebuild on one connection: as one SQL string, or with `cluster sql`';

export interface PolicyState {
  readonly flags: Flags;
  /** Identifies the stream in its client's record, while it has foreign keys off. */
  keysOff?: { readonly id: string; readonly hasWritten: boolean } | undefined;
}

interface PolicyOptions {
  readonly access: ClusterAccess;
  readonly client: string | null;
  /** Only the clients of a server spread a migration over many connections. */
  readonly isStream: boolean;
  readonly state: PolicyState;
  readonly query: Query;
}

const mayDropOrRename = (sql: string): boolean => /\b(?:drop|rename)\b/i.test(sql);

/** The policy of one connection. Its methods throw `SqliteError` to refuse a statement. */
export class ForeignKeyPolicy {
  readonly #options: PolicyOptions;

  constructor(options: PolicyOptions) {
    this.#options = options;
  }

  /** The connection's own setting. */
  get own(): ForeignKeys {
    return this.#options.state.flags.foreign_keys ? 'on' : 'off';
  }

  /** Whether the PRAGMAs of other connections can change the mode. */
  get followsClient(): boolean {
    return this.#options.isStream && this.own === 'on';
  }

  /** Tells the client's other streams about a PRAGMA. */
  async pragmaSent(name: SharedPragma, isOn: boolean): Promise<void> {
    const { access, client, isStream, state } = this.#options;
    if (!isStream) return;
    const former = name === 'foreign_keys' ? state.keysOff?.id : undefined;
    const id = isOn === defaultFlags[name] ? null : randomId(access.ports.random);
    if (name === 'foreign_keys') state.keysOff = id === null ? undefined : { id, hasWritten: false };
    if (id === null) await access.pragmas.record(client, name, { kind: 'reset', stream: former });
    else await access.pragmas.record(client, name, { kind: 'set', stream: id, replaces: former });
  }

  /** A stream that writes has sent its PRAGMA for itself, as a dump does. */
  async beforeWrite(): Promise<void> {
    const { access, client, state } = this.#options;
    if (state.keysOff?.hasWritten !== false) return;
    state.keysOff = { ...state.keysOff, hasWritten: true };
    await access.pragmas.record(client, 'foreign_keys', { kind: 'write', stream: state.keysOff.id });
  }

  /** In a transaction, a mode other than its own means that it has to start again. */
  async forStatement(step: Step, isInTransaction: boolean): Promise<ForeignKeys> {
    if (!this.followsClient || step.kind !== 'sql' || !mayDropOrRename(step.sql)) return this.own;
    const { query, access } = this.#options;
    const statements = tableStatements(step.sql);
    if (!(await access.supportsScripts()) || !(await this.#needsKeysOff(statements))) return 'on';
    const [{ table }] = statements as [TableStatement];
    if (statements.length > 1) return this.#checkedIfPossible(statements, step.sql);
    // Foreign keys cannot be checked halfway through a rebuild.
    if (!isInTransaction) return 'off';
    // A replay can fail, so a transaction avoids it if no row is at stake, as in the migrations of a new database.
    const isUsed = (await usedBy(query, table, await referencesTo(query, table))) !== null;
    if (!isUsed && (await missingParents(query, table)).length === 0) return 'on';
    return (await namedCopy(query, table)) === null ? 'off' : 'rebuild';
  }

  /** For SQL strings that run atomically. */
  async forBatch(strings: readonly string[]): Promise<ForeignKeys> {
    if (!strings.some(mayDropOrRename) || !(await this.#options.access.supportsScripts())) return this.own;
    const statements = strings.flatMap(tableStatements);
    const isRebuild = this.followsClient
      ? await this.#needsKeysOff(statements)
      : this.own === 'off' && statements.some(({ kind }) => kind === 'drop');
    return isRebuild ? this.#checkedIfPossible(statements, strings.join(';')) : this.own;
  }

  /** The mode in which to retry a statement of a rebuild that failed only because foreign keys were on. Null: its error stands. */
  async forRetry(step: Step, error: string): Promise<ForeignKeys | null> {
    const isRename = /^error in (?:view|trigger) .*no such table/.test(error);
    if (!this.followsClient || step.kind !== 'sql' || !(isRename || error.startsWith('FOREIGN KEY')))
      return null;
    const { query } = this.#options;
    const [only, ...others] = tableStatements(step.sql);
    if (only === undefined || others.length > 0) return null;
    // A view or trigger refers to the dropped table.
    if (isRename && only.kind === 'rename')
      return (await this.#status('foreign_keys')).wasSent ||
        (await this.#status('legacy_alter_table')).wasSent
        ? 'rebuild'
        : null;
    // It fills an empty table from one that has orphan rows already.
    if (isRename || only.kind !== 'insert' || only.sources.length === 0) return null;
    if ((await this.#status('foreign_keys')).state !== 'unused' || (await hasRows(query, only.table)))
      return null;
    for (const source of only.sources) if ((await missingParents(query, source)).length > 0) return 'off';
    return null;
  }

  async #needsKeysOff(statements: readonly TableStatement[]): Promise<boolean> {
    const { query } = this.#options;
    let status: PragmaStatus | undefined;
    let refusal: SqliteError | undefined;
    let isOff = false;
    for (const [at, { kind, table }] of statements.entries()) {
      if (kind !== 'drop' && kind !== 'rename') continue;
      const parent = formerName(statements, at);
      const earlier = statements.slice(0, at);
      const keys = await referencesTo(query, parent);
      const isReplaced = kind === 'drop' && replacesTable(statements, at);
      const isParent = keys.length > 0 || earlier.some((one) => one.parents.includes(table));
      // Only tables in a foreign key depend on the control store.
      if (!isParent && (kind === 'rename' || !(await hasKeys(query, parent)))) continue;
      status ??= await this.#status('foreign_keys');
      if (kind === 'rename') {
        if (
          keys.length > 0 &&
          status.wasSent &&
          !isOff &&
          (await this.#status('legacy_alter_table')).isLatest
        )
          throw renameRefused(table);
        continue;
      }
      if (status.state === 'unused') isOff ||= isParent || (await missingParents(query, parent)).length > 0;
      else if (isReplaced && status.wasSent) isOff ||= isParent;
      // The author of a script without the PRAGMA may rely on the cascade.
      if (
        isOff ||
        keys.length === 0 ||
        (!status.wasSent && status.state === 'default' && statements.length > 1)
      )
        continue;
      // A record can be lost, for example if a node without a quorum has acknowledged the PRAGMA. So four names count, too.
      const copy = await namedCopy(query, parent);
      if (copy === null && status.state === 'default') continue;
      const isLeft = (child: string): boolean =>
        !earlier.some((one) => one.kind === 'drop' && one.table === child);
      const changed = await usedBy(
        query,
        parent,
        keys.filter((key) => key.changesRows && isLeft(key.child)),
      );
      if (copy === 'generated' ? status.wasSent : copy !== null && status.isLatest && changed !== null)
        isOff = true;
      else if (changed !== null) refusal ??= dropRefused(table, changed, status);
    }
    if (!isOff && refusal !== undefined) throw refusal;
    return isOff;
  }

  /**
   * Statements that drop a table with foreign keys off must leave no new violation. Replicas count violations by the names of child and
   * parent, so that check is left out where it would refuse what the client has asked for: a parent stays dropped, or old orphan rows
   * end up under other names.
   */
  async #checkedIfPossible(statements: readonly TableStatement[], sql: string): Promise<ForeignKeys> {
    const { query } = this.#options;
    for (const [at, { kind, table }] of statements.entries()) {
      if (kind !== 'drop') continue;
      const isKept = statements
        .slice(at)
        .some((one) => (one.kind === 'create' ? one.table : one.to) === table);
      if (!isKept && (await usedBy(query, table, await referencesTo(query, table))) !== null) return 'off';
      if ((await missingParents(query, table)).some((parent) => !isKept || !sql.includes(parent)))
        return 'off';
    }
    return 'rebuild';
  }

  #status(name: SharedPragma): Promise<PragmaStatus> {
    return this.#options.access.pragmas.status(this.#options.client, name);
  }
}

function dropRefused(table: string, child: string, { state }: PragmaStatus): SqliteError {
  const reason =
    state === 'doubtful'
      ? 'PRAGMA foreign_keys = OFF of another connection may have been meant for it'
      : 'a newer table is named like its replacement in a table rebuild';
  return new SqliteError(
    'SQLITE_ERROR',
    `DROP TABLE ${table} was refused: foreign keys are on, so rows of ${child} would be deleted or changed, but ${reason}. ` +
      `To keep the rows, send PRAGMA foreign_keys = OFF directly before this statement or its transaction, and continue from there. ` +
      `To cascade, first run DELETE FROM ${table} as a separate statement.`,
  );
}

const renameRefused = (table: string): SqliteError =>
  new SqliteError(
    'SQLITE_ERROR',
    `Renaming ${table} was refused: PRAGMA legacy_alter_table = ON was sent on another connection, so foreign keys would follow the table to its new name. ` +
      `To prevent that, ${oneConnectionAdvice}. To allow it, send PRAGMA legacy_alter_table = OFF.`,
  );
