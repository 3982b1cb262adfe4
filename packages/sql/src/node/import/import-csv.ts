/** Imports a CSV file into a table. Its rows become INSERT statements, which are loaded and resumed like a script. */
import { importDefaults } from '../../defaults.ts';
import { calls } from '../../arguments.ts';
import { legacyConversion } from '../stored/csv-values.ts';
import { CsvInserts, type CsvRules, type CsvTable, type TableColumn } from './csv-inserts.ts';
import { columnKey, isFilled, type LayoutDoubt } from './csv-layout.ts';
import {
  type CsvBatch,
  csvBatches,
  type CsvFormat,
  type CsvRow,
  paddedColumns,
  untrimmed,
} from './csv-rows.ts';
import { conversionFor, type Decimal } from './csv-values.ts';
import { decodeText, type TextInput } from './decode-text.ts';
import { invalidLine } from './import-errors.ts';
import { type ImportPart, ImportParts } from './import-parts.ts';
import { type Querying, selectedDatabase } from './migrate.ts';
import { type ImportOptions, type ImportResult, PartLoader } from './part-loader.ts';
import type { ScriptStatement } from './script-reader.ts';

/** Options of `importCsv()`. */
export interface CsvImportOptions extends ImportOptions, CsvFormat {
  /** The decimal separator in numeric columns. With it, numbers may also have thousands separators. Default: a point, and none. */
  readonly decimal?: Decimal | undefined;
  /**
   * Imports with a warning what is otherwise refused as ambiguous or lossy: a number is rounded, other text is stored as SQLite reads it, and
   * a column that the table lacks is skipped. Default false.
   */
  readonly lenient?: boolean | undefined;
}

/** The result of `importCsv()`. */
export interface CsvImportResult extends ImportResult {
  /** The number of rows in the file. */
  readonly rows: number;
}

/**
 * Appends the rows of a CSV file to a table. The header names the columns. A missing table is created with TEXT columns, as in `sqlite3`.
 * After an error or a crash, call it again with the same file to resume.
 * @param csv a string, bytes or a stream. Bytes are UTF-8, or UTF-16 with a byte order mark, and may be gzipped. All values are checked
 * before the first write, except those of a stream: pass a function that opens the stream to have it read twice.
 * @throws ClusterError `SQL_ARGUMENT_INVALID`, or the error of the database for a row; its message names the line.
 */
export async function importCsv(
  manager: Querying,
  table: string,
  csv: TextInput | (() => TextInput),
  options: CsvImportOptions = {},
): Promise<CsvImportResult> {
  calls.check('importCsv', { manager, table, csv }, options);
  const cluster = await selectedDatabase('importCsv', manager, options);
  const open = (): AsyncGenerator<string> => {
    const script = typeof csv === 'function' ? csv() : csv;
    calls.check('importCsv', { script }, options);
    return decodeText(script, 'CSV file');
  };
  const isRepeatable = typeof csv !== 'object' || csv instanceof Uint8Array;
  const loader = new PartLoader(cluster, table, options);
  return loader.reporting(async () => {
    const target = { name: table, columns: await columnsOf(cluster, table) };
    const hints = { columns: new Set(target.columns.map(({ name }) => columnKey(name))), warn: loader.warn };
    const validate = async ({ release }: CsvParts): Promise<void> => {
      const unused = new CsvParts(target, options, release);
      for await (const batch of csvBatches(open(), options, hints)) unused.statementsOf(batch);
      unused.end();
    };
    const { statements, warnings } = await loader.load(
      csvBatches(loader.counted(open()), options, hints),
      releases.map((release) => new CsvParts(target, options, release)),
      isRepeatable ? validate : undefined,
    );
    return { ...(await loader.end(statements, warnings)), rows: statements - 1 };
  });
}

/** Whose rules an import follows: an unfinished one keeps those of the release that began it. */
const releases = ['current', '0.5 to 0.10', '0.4'] as const;
type Release = (typeof releases)[number];

/** Divides the rows of a file. */
class CsvParts {
  readonly release: Release;
  readonly warnings: string[] = [];
  readonly #table: CsvTable;
  readonly #options: CsvImportOptions;
  readonly #parts: ImportParts;
  #inserts: CsvInserts | null = null;
  #last: CsvRow | null = null;
  #nullRows = 0;

  constructor(table: CsvTable, options: CsvImportOptions, release: Release) {
    this.#table = table;
    this.#options = options;
    this.release = release;
    this.#parts = new ImportParts(options.foreignKeys ?? importDefaults.foreignKeys);
  }

  get statements(): number {
    return this.#parts.statements;
  }

  add(batch: CsvBatch): ImportPart[] {
    return this.#parts.add(this.statementsOf(batch));
  }

  end(): ImportPart[] {
    const [last, { warnings }] = [this.#last, this];
    if (last !== null && /^(?:grand )?totals?:?$/i.test(last.fields.find(isFilled) ?? ''))
      this.#doubtRow(last, 'totals');
    if (this.#nullRows > 0) warnings.push(`${this.#nullRows} blank rows were imported as rows of NULLs.`);
    if (this.release !== 'current')
      warnings.push(
        `An earlier release began this import, so all of it follows the rules of ${this.release}, which remove the spaces around unquoted fields, and convert fewer values.`,
      );
    return this.#parts.end();
  }

  /** @throws ClusterError `SQL_ARGUMENT_INVALID` */
  statementsOf(batch: CsvBatch): ScriptStatement[] {
    const { doubts, header, rows } = batch;
    const statements: ScriptStatement[] = [];
    const { nullText } = this.#options;
    for (const doubt of doubts) this.#doubt(doubt);
    if (this.#inserts === null) {
      this.#inserts = new CsvInserts(this.#table, header, this.#rulesFor(batch));
      statements.push({ sql: this.#inserts.create, line: header.line });
    }
    for (const row of rows) {
      const isBlank = nullText === '' && row.fields.every((field) => field === null);
      if (this.release === '0.4' ? !row.fields.some(isFilled) : isBlank && !this.#inserts.takesNullRow)
        continue;
      this.#nullRows += Number(isBlank);
      if (this.#last === null && looksLikeUnits(row)) this.#doubtRow(row, 'units');
      statements.push({ sql: this.#inserts.of(row), line: row.line });
      this.#last = row;
    }
    return statements;
  }

  #rulesFor({ delimiter, header }: CsvBatch): CsvRules {
    const { decimal, nullText } = this.#options;
    const isCurrent = this.release === 'current';
    const isPadded = paddedColumns(header, delimiter);
    return {
      mark: isCurrent ? '/* 0.11 */ ' : '',
      conversionOf: (column) =>
        this.release === '0.4'
          ? legacyConversion(column, decimal)
          : conversionFor(column, { delimiter, decimal, nullText, keepsTimestamps: !isCurrent }),
      keepsSpaces: (at) => isCurrent && isPadded[at] === false,
      untrimmed: (row) =>
        isCurrent && isPadded.includes(false) ? untrimmed(row, delimiter, this.#options) : row.fields,
      doubt: (doubt) => this.#doubt(doubt),
      warn: (warning) => this.warnings.push(warning),
    };
  }

  /** Spreadsheets have such rows. A database's export, in which an empty field is NULL, does not. */
  #doubtRow({ line }: CsvRow, kind: string): void {
    if (this.#options.nullText !== '')
      this.#doubt({ line, problem: `the row looks like ${kind}`, advice: 'Remove it, unless it is data.' });
  }

  #doubt({ line, problem, advice }: LayoutDoubt): void {
    if (this.release === 'current' && this.#options.lenient !== true)
      throw invalidLine(
        'CSV file',
        line,
        `${problem}.`,
        `${advice} To import it anyway, pass \`--lenient\`.`,
      );
    this.warnings.push(`First on line ${line}: ${problem}. ${advice}`);
  }
}

async function columnsOf(cluster: Querying, table: string): Promise<readonly TableColumn[]> {
  const isRowid = "(pk AND upper(type) = 'INTEGER')";
  const select = `SELECT name, type, dflt_value IS NOT NULL OR ${isRowid}, "notnull" OR ${isRowid},
    (SELECT strict FROM pragma_table_list(?1)) FROM pragma_table_info(?1)`;
  const { rows } = await cluster.query(select, { params: [table], consistency: 'linearizable' });
  return rows.map(([name, type, hasDefault, isRequired, isStrict]) => ({
    name: String(name),
    type: String(type),
    hasDefault: hasDefault === 1,
    isNullable: isRequired === 0,
    isStrict: isStrict === 1,
  }));
}

/** It begins with an empty field, and has a few short words without digits. */
function looksLikeUnits({ fields }: CsvRow): boolean {
  const filled = fields.filter(isFilled);
  return (
    fields[0] === '' &&
    filled.length > 0 &&
    2 * filled.length <= fields.length &&
    filled.every((field) => /^\D{1,6}$/.test(field))
  );
}
