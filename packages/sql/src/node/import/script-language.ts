/** The statements that `importSql()` and `migrate()` accept, and what each means in the cluster. */
import { flagPragmas, headerPragmas, type PragmaStep } from '../../script.ts';
import {
  beginsWithControl,
  type ControlStatement,
  controlStatement,
  type Pragma,
} from '../sqlite/control-statements.ts';
import { FullTextDump } from './full-text-dump.ts';
import { invalidScript } from './import-errors.ts';
import type { ScriptStatement } from './script-reader.ts';

const flags = ['foreign_keys', ...flagPragmas] as const;

/** What is left for the caller to do about a statement. */
export type ScriptAction =
  | { readonly kind: 'run'; readonly statements: readonly string[] }
  | { readonly kind: 'flag'; readonly name: (typeof flags)[number]; readonly isOn: boolean }
  | Exclude<ControlStatement, Pragma>;

/** They change what later statements do, and the cluster does not have them. Other unknown PRAGMAs only tune a connection. */
const unsupportedPragmas = new Set([
  'case_sensitive_like',
  'query_only',
  'recursive_triggers',
  'reverse_unordered_selects',
]);
/** SQLite creates `sqlite_sequence` only together with an AUTOINCREMENT column. */
const createSequence = /^CREATE\s+TABLE\s+(?:IF\s+NOT\s+EXISTS\s+)?["']?sqlite_sequence\b/i;
const sequenceStatements = [
  'CREATE TABLE sql_imports_sequence (id INTEGER PRIMARY KEY AUTOINCREMENT)',
  'DROP TABLE sql_imports_sequence',
];
/** The planner's samples, whose format depends on the build of SQLite. */
const samples = /^INSERT\s+INTO\s+"?sqlite_stat[2-4]\b/i;
const nothing: ScriptAction = { kind: 'run', statements: [] };

/** Translates the statements of one script, in order. */
export class ScriptLanguage {
  readonly #header = new Map<PragmaStep['name'], number>();
  readonly #fullText: FullTextDump;

  constructor(kind: 'import' | 'migration') {
    this.#fullText = new FullTextDump(kind === 'migration');
  }

  /** Sets `user_version` and `application_id` as the script has. */
  get header(): readonly PragmaStep[] {
    return Array.from(this.#header, ([name, value]) => ({ kind: 'pragma', name, value }));
  }

  /** @throws ClusterError `SQL_NOT_ALLOWED` */
  translate({ sql, line }: ScriptStatement): ScriptAction {
    if (samples.test(sql)) return nothing;
    if (createSequence.test(sql)) return { kind: 'run', statements: sequenceStatements };
    if (!beginsWithControl(sql)) return { kind: 'run', statements: this.#fullText.take(sql, line) };
    const control = parsed(sql, line);
    if (control.kind === 'abort' || control.kind === 'rollback')
      throw invalidScript(
        line,
        'ROLLBACK cannot be imported.',
        'At the end of a dump it means that the dump failed: create it again, or repair the old database first (`.recover`).',
      );
    return control.kind === 'pragma' ? this.#pragma(control, line) : control;
  }

  /** The statements to run at the end of the script. */
  end(): readonly string[] {
    return this.#fullText.end();
  }

  #pragma({ name, value }: Pragma, line: number): ScriptAction {
    if (value === null) return nothing;
    const isOn = /^(?:on|yes|true|0*[1-9]\d*)$/i.test(value);
    if (isOn && unsupportedPragmas.has(name))
      throw invalidScript(
        line,
        `PRAGMA ${name} is not supported.`,
        'Remove it, or run the script in sqlite3 and import the database file.',
      );
    const field = headerPragmas.find((one) => one === name);
    const number = Number.parseInt(value);
    if (field !== undefined) this.#header.set(field, (number | 0) === number ? number : 0);
    const flag = flags.find((one) => one === name);
    return flag === undefined ? nothing : { kind: 'flag', name: flag, isOn };
  }
}

function parsed(sql: string, line: number): ControlStatement {
  let reason = 'the statement is not supported';
  try {
    const control = controlStatement(sql);
    if (control !== null) return control;
  } catch (error) {
    reason = (error as Error).message;
  }
  throw invalidScript(line, `${reason}.`, 'Correct or remove the statement.');
}
