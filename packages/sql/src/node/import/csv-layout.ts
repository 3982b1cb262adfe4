/** Finds the delimiter and the header in the first records of a CSV file. */

/** Null: the field is `nullText`. */
export type Fields = readonly (string | null)[];

/** What is known before the file is read. */
export interface LayoutHints {
  /** The {@link columnKey} of each column of the table; none if it does not exist. */
  readonly columns: ReadonlySet<string>;
  readonly warn: (warning: string) => void;
}

/** A guess about the layout. The import refuses the file, unless it is lenient. */
export interface LayoutDoubt {
  readonly line: number;
  readonly problem: string;
  readonly advice: string;
}

const delimiters = [',', ';', '\t', '|'];

export const columnKey = (name: string): string => name.trim().normalize().toLowerCase();
export const isFilled = (field: string | null): field is string => field !== '' && field !== null;
/** Without empty fields at the end, which spreadsheets add. */
export const widthOf = (fields: Fields): number => fields.findLastIndex(isFilled) + 1;
/** A number or a date. */
export const isValue = (field: string | null): boolean => /^[-+]?\d[\d\s.,:/TZ+-]*$/.test(field ?? '');

const filled = (fields: Fields): number => fields.filter(isFilled).length;
const known = (fields: Fields, { columns }: LayoutHints): number =>
  fields.filter((field) => isFilled(field) && columns.has(columnKey(field))).length;
/** For a record that was split at tabs: whether the first tab follows another delimiter. */
const isAligned = (fields: Fields): boolean => fields.length > 1 && /[,;|]$/.test(fields[0] ?? '');
/** Likewise: whether every tab is next to another delimiter, or at an end of the line. */
const isPadded = (fields: Fields): boolean => !/[^,;|]\t[^,;|]/.test(fields.filter(isFilled).join('\t'));

/** The delimiter that gives the table's column names, or else the one with which most records have the same number of fields, and its rivals. */
export function delimiterOf(
  recordsWith: (delimiter: string) => readonly Fields[],
  hints: LayoutHints,
): readonly [string, ...string[]] {
  const scores: { readonly delimiter: string; readonly count: number; readonly width: number }[] = [];
  // Other delimiters trim a tab after the only name, and would seem to fit.
  const isSingle = hints.columns.size === 1 && recordsWith('\t')[0]?.length === 1;
  for (const delimiter of delimiters) {
    const records = recordsWith(delimiter).filter((fields) => fields.some(isFilled));
    const [first = []] = records;
    if (known(first, hints) === first.length && first.length > (isSingle ? 0 : 1)) return [delimiter];
    const widths = records.map(({ length }) => length);
    const singles = widths.filter((width) => width === 1).length;
    // A file with one column may have a delimiter in some of its values, or in all but its header.
    if (first.length === 1 && singles > 1 && singles > widths.length / 2) continue;
    // These tabs only align the fields.
    if (delimiter === '\t' && isAligned(first) && 2 * records.filter(isAligned).length > records.length)
      continue;
    for (const width of new Set(widths))
      if (width > 1) scores.push({ delimiter, width, count: widths.filter((one) => one === width).length });
  }
  const [best] = scores.sort((a, b) => b.count - a.count || b.width - a.width);
  const tied = new Set(scores.flatMap(({ delimiter, count }) => (count === best?.count ? delimiter : [])));
  // Text often has commas, and rarely tabs.
  if (tied.has('\t') && !recordsWith('\t').every(isPadded)) return ['\t'];
  const found = best?.delimiter ?? ',';
  // These tabs only pad the fields.
  return [found, ...tied.difference(new Set([found, '\t']))];
}

/** The index of the header among records that are not blank; -1 if there are none. */
export function headerIndex(records: readonly Fields[], hints: LayoutHints): number {
  const usual = records.map(filled).sort((a, b) => a - b)[records.length >> 1] ?? 0;
  // Most titles fill at most half of the columns. The first column may lack a name, as the index of a data frame does.
  const at = records.findIndex((fields) => 2 * filled(fields) > usual || (usual === 2 && !fields[0]));
  const first = records[at] ?? [];
  if (known(first, hints) === filled(first)) return at;
  const named = records.findIndex((fields) => 2 * known(fields, hints) > filled(fields));
  if (named > at && known(first, hints) === 0) return named;
  // A wider title has gaps, and stands above a full row of names. Numbers or dates, in the title or below the names, tell it from a header.
  const full = records.findIndex((fields, index) => index > at && filled(fields) > filled(first));
  const [names = [], below = []] = [records[full], records[full + 1]];
  const isIndexed = !first[0] && filled(first) === widthOf(names) - 1;
  const areNames = full !== -1 && filled(names) === widthOf(names) && !names.some(isValue);
  const titles = records.slice(at, full);
  const isTitle = first.some(isValue) || (below.some(isValue) && !titles.flat().some(isValue));
  if (!areNames || !isTitle || isIndexed || titles.length > titlesMax) return at;
  if (hints.columns.size > 0) return known(names, hints) > known(first, hints) ? full : at;
  // A header with an unnamed column looks like such a title, and skipping it would lose a row. So a line that fits the rows is the header.
  const fits = (width: number): boolean =>
    records.slice(at).every((row) => widthOf(row) <= width && row.length >= widthOf(first));
  if (fits(widthOf(first))) return at;
  return !fits(first.length) || isPaddedTitle(titles, names.filter(isFilled), records.slice(full + 1))
    ? full
    : at;
}

const titlesMax = 5;
const missingValue = /^(?:[-?.]*|#?n\/?a|nan|null|none|unknown|tbd|\\N)$/i;
/** A boolean, an email address, a URL, or an amount with its currency or unit. */
const dataText = /^(?:yes|true|false)$|\w@\w|:\/\/|^\p{Sc}\s?\d|^\d[\d.,]*\s?[\p{Sc}%]$/iu;

/**
 * Tells a title that a spreadsheet has padded with empty fields from a header whose last columns are unnamed. In doubt it is the header: the
 * import then fails, instead of losing a row.
 */
function isPaddedTitle(
  titles: readonly Fields[],
  names: readonly string[],
  below: readonly Fields[],
): boolean {
  // A report may repeat its header on each page.
  const rows = below.filter((row) => names.some((name, at) => row[at] !== name));
  const columns = names.map((name, at) => ({
    name,
    fields: rows.map((row) => row[at] ?? '').filter((field) => !missingValue.test(field)),
  }));
  const aboveValues = columns.filter(
    ({ name, fields }) => !missingValue.test(name) && fields.length > 0 && fields.every(isValue),
  );
  if (aboveValues.length > 1) return true;
  // An unnamed last column often holds remarks on a few rows.
  const titleWidth = Math.max(...titles.map(widthOf));
  if (2 * rows.filter((row) => widthOf(row) > titleWidth).length <= rows.length) return false;
  const isData = columns.some(
    ({ name, fields }) => fields.includes(name) || missingValue.test(name) || dataText.test(name),
  );
  // A postcode such as N1 may stand above numeric ones.
  return !isData && (titles.flat().some(isValue) || aboveValues.some(({ name }) => !/\d/.test(name)));
}
