/**
 * Turns CSV fields into SQL literals, by the declared type of their column. SQLite would store `1,5` or `31/01/2024` as text in any column, where sums
 * and date functions then misread it. So such values are rejected.
 */
import { invalidLine } from './import-errors.ts';

/** A column of the table, with its declared type. */
export interface CsvColumn {
  readonly name: string;
  readonly type: string;
}

/** The decimal separator. */
export type Decimal = '.' | ',';

const numberTypes = /\b(?:(?:tiny|small|medium|big)?int(?:eger|\d)?|real|float|double|decimal|numeric)\b/i;
const plainNumber = /^[-+]?(?:\d+\.?\d*|\.\d+)(?:e[-+]?\d+)?$/i;
const groupedNumbers = {
  '.': /^[-+]?\d{1,3}(?:[,'\s]\d{3})+(?:\.\d*)?$/,
  ',': /^[-+]?\d{1,3}(?:[.'\s]\d{3})+(?:,\d*)?$/,
};
const isoDate = /^\d{4}-\d\d-\d\d(?:$|[ T]\d\d:\d\d)/;
/** Unix times and Julian days. Spreadsheets count days with five digits, which SQLite would misread. */
const numericDate = /^(?!\d{5}(?:\.|$))-?\d+(?:\.\d+)?$/;
const excerptLength = 40;

const quoted = (text: string): string => `'${text.replaceAll("'", "''")}'`;

/** Returns the conversion for one column. It throws `SQL_ARGUMENT_INVALID`. */
export function literalsFor(
  { name, type }: CsvColumn,
  decimal: Decimal | undefined,
): (field: string | null, line: number) => string {
  const isText = /char|clob|text|^(?:any)?$/i.test(type);
  const [isNumber, isDate, isBoolean] = [numberTypes, /^(?:date|timestamp)/i, /^bool/i].map((one) =>
    one.test(type),
  );
  return (field, line) => {
    if (field === null || (field === '' && !isText)) return 'NULL';
    const invalid = (problem: string, advice: string): Error =>
      invalidLine(
        'CSV file',
        line,
        `${JSON.stringify(field.slice(0, excerptLength))} in column ${name} ${problem}.`,
        advice,
      );
    if (field.includes('\0')) throw invalid('contains a NUL character', 'Remove it.');
    if (isBoolean === true && /^(?:true|false)$/i.test(field)) return /^t/i.test(field) ? '1' : '0';
    if (isDate === true && !isoDate.test(field) && !numericDate.test(field))
      throw invalid(
        'is not a date that SQLite reads',
        'Write dates as YYYY-MM-DD, or declare the column as TEXT.',
      );
    if (isNumber !== true) return quoted(field);
    const number = numberOf(field.trim(), decimal);
    if (number !== null) return quoted(number);
    throw invalid(
      'is not a number',
      'Correct it, or name the decimal separator (`--decimal`) or the text for NULL (`--null`).',
    );
  };
}

/** The number as SQLite reads it. Thousands separators count only if the decimal separator is known. */
function numberOf(field: string, decimal: Decimal | undefined): string | null {
  const isGrouped = decimal !== undefined && groupedNumbers[decimal].test(field);
  const digits = isGrouped ? field.replaceAll(decimal === ',' ? /[.'\s]/g : /[,'\s]/g, '') : field;
  if (decimal === ',' && digits.includes('.')) return null;
  const number = decimal === ',' ? digits.replace(',', '.') : digits;
  return plainNumber.test(number) ? number : null;
}
