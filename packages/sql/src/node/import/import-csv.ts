/** Imports a CSV file into a table. Its rows become INSERT statements, which are loaded and resumed like a script. */
import { calls } from '../../arguments.ts';
import { quotedName } from '../sqlite/row-ids.ts';
import { type CsvFormat, type CsvRow, csvRows } from './csv-rows.ts';
import { type CsvColumn, type Decimal, literalsFor } from './csv-values.ts';
import { decodeText, type TextInput } from './decode-text.ts';
import { invalidLine } from './import-errors.ts';
import { ImportParts } from './import-parts.ts';
import type { Querying } from './migrate.ts';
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

interface TableColumn extends CsvColumn {
  /** Whether an insert that leaves it out gives it a value. */
  readonly hasDefault: boolean;
}

const batchRows = 200;

/**
 * Appends the rows of a CSV file to a table. The header names the columns. A missing table is created with TEXT columns, as in `sqlite3`. After an
 * error or a crash, call it again with the same file to resume.
 * @param csv a string, bytes or a stream. Bytes are UTF-8, or UTF-16 with a byte order mark, and may be gzipped.
 * @throws ClusterError `SQL_ARGUMENT_INVALID`, or the error of the database for a row; its message names the line.
 */
export async function importCsv(
  cluster: Querying,
  table: string,
  csv: TextInput,
  options: CsvImportOptions = {},
): Promise<CsvImportResult> {
  calls.check('importCsv', { manager: cluster, table, script: csv }, options);
  const warnings: string[] = [];
  const warn = (warning: string): void => void warnings.push(warning);
  const loader = new PartLoader(cluster, 'CSV file', options);
  const columns = await columnsOf(cluster, table);
  async function* statements(): AsyncGenerator<readonly ScriptStatement[]> {
    let inserts: Inserts | null = null;
    let batch: ScriptStatement[] = [];
    let last: CsvRow | null = null;
    for await (const row of csvRows(loader.counted(decodeText(csv, 'CSV file')), options, warn)) {
      if (inserts === null) {
        inserts = new Inserts(table, columns, row, options.decimal, warn);
        batch.push({ sql: inserts.create, line: row.line });
      } else {
        if (last === null && looksLikeUnits(row))
          warn(`Line ${row.line} looks like a row of units, and was imported as data.`);
        batch.push({ sql: inserts.of(row), line: row.line });
        last = row;
      }
      if (batch.length < batchRows) continue;
      yield batch;
      batch = [];
    }
    if (last !== null && /^(?:grand )?totals?:?$/i.test(last.fields.find((field) => field !== '') ?? ''))
      warn(`Line ${last.line} looks like a row of totals, and was imported as data.`);
    yield batch;
  }
  const parts = await loader.load(statements(), [new ImportParts(options.foreignKeys ?? false)]);
  return { ...(await loader.end(parts.statements, warnings)), rows: parts.statements - 1 };
}

async function columnsOf(cluster: Querying, table: string): Promise<readonly TableColumn[]> {
  const select =
    "SELECT name, type, dflt_value IS NOT NULL OR (pk AND upper(type) = 'INTEGER') FROM pragma_table_info(?)";
  const { rows } = await cluster.query(select, { params: [table], consistency: 'linearizable' });
  return rows.map(([name, type, hasDefault]) => ({
    name: String(name),
    type: String(type),
    hasDefault: hasDefault === 1,
  }));
}

/** It begins with an empty field, and has a few short words without digits. */
function looksLikeUnits({ fields }: CsvRow): boolean {
  const filled = fields.filter((field) => field !== '' && field !== null);
  return (
    fields[0] === '' &&
    2 * filled.length <= fields.length &&
    filled.every((field) => /^\D{1,6}$/.test(field ?? ''))
  );
}

const keyOf = (name: string): string => name.normalize().toLowerCase();

/** The statements for one file. They are the same before and after the table is created, so that an import can resume. */
class Inserts {
  readonly create: string;
  readonly #head: string;
  readonly #width: number;
  readonly #values: readonly ((row: CsvRow) => string)[];

  /** @param existing the columns of the table; none if it does not exist. */
  constructor(
    table: string,
    existing: readonly TableColumn[],
    header: CsvRow,
    decimal: Decimal | undefined,
    warn: (warning: string) => void,
  ) {
    const names = namesOf(header);
    const columns =
      existing.length > 0 ? existing : names.map((name) => ({ name, type: 'TEXT', hasDefault: false }));
    const matched = names.flatMap((name, at) => {
      const column = columns.find((one) => keyOf(one.name) === keyOf(name));
      return column === undefined ? [] : { column, at };
    });
    const unknown = names.filter((_, at) => !matched.some((one) => one.at === at)).join(', ');
    // Then an unknown name is more likely a misspelt one than a surplus column.
    const lacksColumn = columns.some(
      (one) => !one.hasDefault && !matched.some(({ column }) => column === one),
    );
    if (unknown !== '' && (lacksColumn || matched.length === 0))
      throw invalidLine(
        'CSV file',
        header.line,
        `the table ${table} has no column ${unknown}.`,
        `The file needs a header with names from: ${columns.map(({ name }) => name).join(', ')}.`,
      );
    if (unknown !== '') warn(`The table ${table} has no column ${unknown}. Those values were skipped.`);
    const quoted = matched.map(({ column }) => quotedName(column.name));
    this.create = `CREATE TABLE IF NOT EXISTS ${quotedName(table)} (${quoted.map((name) => `${name} TEXT`).join(', ')})`;
    this.#head = `INSERT INTO ${quotedName(table)} (${quoted.join()}) VALUES`;
    this.#width = names.length;
    this.#values = matched.map(({ column, at }) => {
      const literal = literalsFor(column, decimal);
      return ({ fields, line }) => literal(fields[at] ?? null, line);
    });
  }

  of(row: CsvRow): string {
    const { fields, line } = row;
    if (fields.length < this.#width || widthOf(row) > this.#width)
      throw invalidLine(
        'CSV file',
        line,
        `the row has ${fields.length} fields, and the header has ${this.#width}.`,
        'Check that the file is complete, that fields with a delimiter are in quotes, and that only the table is in it. Or name the delimiter (`--delimiter`).',
      );
    return `${this.#head}(${this.#values.map((value) => value(row)).join()})`;
  }
}

/** Without empty fields at the end, which spreadsheets add. */
const widthOf = ({ fields }: CsvRow): number =>
  fields.findLastIndex((field) => field !== '' && field !== null) + 1;

function namesOf(header: CsvRow): readonly string[] {
  const names = header.fields.slice(0, widthOf(header)).map((name, at) => name?.trim() || `column${at + 1}`);
  const keys = names.map(keyOf);
  const twice = names.find((_, at) => keys.indexOf(keys[at] ?? '') !== at);
  if (twice === undefined) return names;
  throw invalidLine(
    'CSV file',
    header.line,
    `the header has the column ${twice} twice.`,
    'Rename one of them.',
  );
}
