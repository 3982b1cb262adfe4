/** Imports a CSV file into a table. Its rows become INSERT statements, which are loaded and resumed like a script. */
import { importDefaults } from '../../defaults.ts';
import { calls } from '../../arguments.ts';
import { legacyConversion } from '../legacy/csv-values.ts';
import { CsvInserts, type CsvTable, type TableColumn } from './csv-inserts.ts';
import { columnKey, isFilled } from './csv-layout.ts';
import { type CsvBatch, csvBatches, type CsvFormat, type CsvRow } from './csv-rows.ts';
import { type Conversion, conversionFor, type CsvColumn, type Decimal } from './csv-values.ts';
import { decodeText, type TextInput } from './decode-text.ts';
import { type ImportPart, ImportParts } from './import-parts.ts';
import { type Querying, selectedDatabase } from './migrate.ts';
import { type ImportOptions, type ImportResult, PartLoader } from './part-loader.ts';
import type { ScriptStatement } from './script-reader.ts';

/** Options of `importCsv()`. */
export interface CsvImportOptions extends ImportOptions, CsvFormat {
  /** The decimal separator in numeric columns. With it, numbers may also have thousands separators. Default: a point, and none. */
  readonly decimal?: Decimal | undefined;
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
    const validate = async ({ isLegacy }: CsvParts): Promise<void> => {
      const unused = new CsvParts(target, options, isLegacy);
      for await (const batch of csvBatches(open(), options, hints)) unused.statementsOf(batch);
    };
    const { statements, warnings } = await loader.load(
      csvBatches(loader.counted(open()), options, hints),
      [new CsvParts(target, options, false), new CsvParts(target, options, true)],
      isRepeatable ? validate : undefined,
    );
    return { ...(await loader.end(statements, warnings)), rows: statements - 1 };
  });
}

/** Divides the rows of a file. */
class CsvParts {
  /** Whether it converts values as an earlier release did, to finish an import of that release. */
  readonly isLegacy: boolean;
  readonly warnings: string[] = [];
  readonly #table: CsvTable;
  readonly #options: CsvImportOptions;
  readonly #parts: ImportParts;
  #inserts: CsvInserts | null = null;
  #last: CsvRow | null = null;
  #nullRows = 0;

  constructor(table: CsvTable, options: CsvImportOptions, isLegacy: boolean) {
    this.#table = table;
    this.#options = options;
    this.isLegacy = isLegacy;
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
      warnings.push(`Line ${last.line} looks like a row of totals, and was imported as data.`);
    if (this.#nullRows > 0) warnings.push(`${this.#nullRows} blank rows were imported as rows of NULLs.`);
    if (this.isLegacy)
      warnings.push(
        'An earlier release began this import, so all of it follows its rules: `t`, `f`, time zones, money and blobs were not converted, and rows of NULLs were skipped.',
      );
    return this.#parts.end();
  }

  /** @throws ClusterError `SQL_ARGUMENT_INVALID` */
  statementsOf({ delimiter, header, rows }: CsvBatch): ScriptStatement[] {
    const statements: ScriptStatement[] = [];
    const { decimal, nullText } = this.#options;
    if (this.#inserts === null) {
      const conversionOf = (column: CsvColumn): Conversion =>
        this.isLegacy
          ? legacyConversion(column, decimal)
          : conversionFor(column.type, { delimiter, decimal, nullText });
      this.#inserts = new CsvInserts(this.#table, header, conversionOf, (one) => this.warnings.push(one));
      statements.push({ sql: this.#inserts.create, line: header.line });
    }
    for (const row of rows) {
      const isBlank = nullText === '' && row.fields.every((field) => field === null);
      if (this.isLegacy ? !row.fields.some(isFilled) : isBlank && !this.#inserts.takesNullRow) continue;
      this.#nullRows += Number(isBlank);
      if (this.#last === null && looksLikeUnits(row))
        this.warnings.push(`Line ${row.line} looks like a row of units, and was imported as data.`);
      statements.push({ sql: this.#inserts.of(row), line: row.line });
      this.#last = row;
    }
    return statements;
  }
}

async function columnsOf(cluster: Querying, table: string): Promise<readonly TableColumn[]> {
  const isRowid = "(pk AND upper(type) = 'INTEGER')";
  const select = `SELECT name, type, dflt_value IS NOT NULL OR ${isRowid}, "notnull" OR ${isRowid} FROM pragma_table_info(?)`;
  const { rows } = await cluster.query(select, { params: [table], consistency: 'linearizable' });
  return rows.map(([name, type, hasDefault, isRequired]) => ({
    name: String(name),
    type: String(type),
    hasDefault: hasDefault === 1,
    isNullable: isRequired === 0,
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
