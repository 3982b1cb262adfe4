/** Reads the header and rows of a CSV file, as spreadsheets and databases write it. */
import { pipeline } from 'node:stream';
import { CsvError, type Options, parse } from 'csv-parse';
import { parse as parseAll } from 'csv-parse/sync';
import { invalidInput, invalidLine } from './import-errors.ts';

/** A record that is not blank. */
export interface CsvRow {
  /** Null: the field is `nullText`. */
  readonly fields: readonly (string | null)[];
  /** The line on which it begins. */
  readonly line: number;
}

export interface CsvFormat {
  /** The field separator. Default: whichever of comma, semicolon, tab and `|` the first lines use. */
  readonly delimiter?: string | undefined;
  /** A field without quotes that means NULL, such as `\N` or the empty string. By default, only an empty field outside a text column is NULL. */
  readonly nullText?: string | undefined;
}

const delimiters = [',', ';', '\t', '|'];
/** The delimiter and the header are found in so many characters and records. */
const sample = { length: 64 * 1024, records: 50 };
const recordLengthMax = 16 * 1024 * 1024;

const optionsOf = (delimiter: string): Options => ({
  delimiter,
  record_delimiter: ['\r\n', '\n', '\r'],
  relax_column_count: true,
  relax_quotes: true,
  trim: true,
  max_record_size: recordLengthMax,
});

/**
 * Yields the header, and then the rows. Blank rows are skipped.
 * @param warn is told about the lines above the header, such as a title.
 * @throws ClusterError `SQL_ARGUMENT_INVALID`
 */
export async function* csvRows(
  text: AsyncGenerator<string>,
  format: CsvFormat,
  warn: (warning: string) => void,
): AsyncGenerator<CsvRow> {
  const start = await take(
    text,
    (pieces) => pieces.reduce((sum, { length }) => sum + length, 0) >= sample.length,
  );
  const head = start.join('');
  // Excel's way to declare the delimiter. Its line break stays, so that lines keep their numbers.
  const [declaration = '', declared] = /^sep=(.)(?=[\r\n])/i.exec(head) ?? [];
  const body = head.slice(declaration.length);
  const delimiter = format.delimiter ?? declared ?? delimiterOf(body.slice(0, sample.length));
  const rows = records(followedBy([body], text), delimiter, format.nullText);
  const first = await take(rows, ({ length }) => length >= sample.records);
  const at = headerIndex(first);
  const header = first[at];
  if (header === undefined) throw invalidInput('The CSV file is empty.', 'It needs at least a header line.');
  if (at > 0) warn(`The header is on line ${header.line}. The lines above it were skipped.`);
  yield* followedBy(first.slice(at), rows);
}

async function take<T>(source: AsyncIterator<T>, isEnough: (taken: readonly T[]) => boolean): Promise<T[]> {
  const taken: T[] = [];
  while (!isEnough(taken)) {
    const next = await source.next();
    if (next.done === true) break;
    taken.push(next.value);
  }
  return taken;
}

async function* followedBy<T>(first: readonly T[], rest: AsyncGenerator<T>): AsyncGenerator<T> {
  try {
    yield* first;
    yield* rest;
  } finally {
    await rest.return(undefined);
  }
}

async function* records(
  text: AsyncIterable<string>,
  delimiter: string,
  nullText: string | undefined,
): AsyncGenerator<CsvRow> {
  const options = optionsOf(delimiter);
  if (nullText !== undefined)
    options.cast = (value, { quoting }) => (!quoting && value === nullText ? null : value);
  let line = 1;
  try {
    // The iterator reports the error.
    for await (const record of pipeline(text, parse(options), () => undefined)) {
      const fields = record as CsvRow['fields'];
      if (filled(fields) > 0) yield { fields, line };
      line++;
      for (const field of fields) line += field?.match(/\r\n?|\n/g)?.length ?? 0;
    }
  } catch (error) {
    if (!(error instanceof CsvError)) throw error;
    const isOpen = error.code === 'CSV_QUOTE_NOT_CLOSED' || error.code === 'CSV_MAX_RECORD_SIZE';
    throw invalidLine(
      'CSV file',
      isOpen ? line : Number(error['lines']),
      isOpen ? 'a quote on this line or a later one is not closed.' : 'text follows a closing quote.',
      'Check that the file is complete, and that quotes within a field are doubled.',
    );
  }
}

const filled = (fields: CsvRow['fields']): number =>
  fields.filter((field) => field !== '' && field !== null).length;

/** The delimiter with which most records have the same number of fields. A header tells it from a decimal comma. */
function delimiterOf(text: string): string {
  const scores = delimiters.map((delimiter) => {
    const options = { ...optionsOf(delimiter), skip_records_with_error: true, to: sample.records };
    const widths = parseAll(text, options).flatMap((fields) => (filled(fields) > 0 ? fields.length : []));
    const counts = new Map<number, number>();
    for (const width of widths) counts.set(width, (counts.get(width) ?? 0) + 1);
    // A file with one column may have a delimiter in some of its values, or in all but its header.
    if (
      widths[0] === 1 &&
      widths.slice(1).includes(1) &&
      widths.filter((width) => width > 1).length < widths.length / 2
    )
      return 0;
    return Math.max(0, ...Array.from(counts, ([width, count]) => (width > 1 ? count + width / 1e6 : 0)));
  });
  return delimiters[scores.indexOf(Math.max(...scores))] ?? ',';
}

/** Titles and notes above the header fill at most half of the columns. Only the first column may lack a name, as the index of a data frame does. */
function headerIndex(rows: readonly CsvRow[]): number {
  const counts = rows.map(({ fields }) => filled(fields));
  const usual = counts.toSorted((a, b) => a - b)[counts.length >> 1] ?? 0;
  return rows.findIndex(({ fields }) => 2 * filled(fields) > usual || (usual === 2 && fields[0] === ''));
}
