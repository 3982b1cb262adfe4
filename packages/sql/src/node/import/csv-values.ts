/**
 * Converts CSV fields by the declared type of their column. SQLite would store `t`, `1,5` or `31/01/2024` as text in any column, where
 * conditions, sums and date functions then misread it. So a value is converted if it has one meaning, and is otherwise rejected or
 * reported. Scheduled jobs depend on what loads today, so a new check may only warn.
 */
import type { SqlValue } from '@cluster/transactions';
import { isUnambiguousDate, sqliteDate, sqliteTime } from './csv-dates.ts';

/** A column of the table, with its declared type. */
export interface CsvColumn {
  readonly name: string;
  readonly type: string;
}

/** The decimal separator. */
export type Decimal = '.' | ',';

export interface ValueFormat {
  readonly delimiter: string;
  readonly decimal?: Decimal | undefined;
  readonly nullText?: string | undefined;
}

/** Why a field cannot be imported. */
export class InvalidValue {
  readonly problem: string;
  readonly advice: string;

  constructor(problem: string, advice: string) {
    this.problem = problem;
    this.advice = advice;
  }
}

/**
 * Returns the value to insert. A number stays a string, which the column's affinity converts.
 * @param doubt is told if it may not be what was meant.
 */
export type Conversion = (field: string, doubt: (problem: string) => void) => SqlValue | InvalidValue;

const numberTypes =
  /\b(?:u?(?:tiny|small|medium|big|huge)?(?:int(?:eger)?|serial|money)|real|float|double|dec(?:imal)?|numeric|number)\d*\b/i;
/** These reject any text. The other numeric types store it with a warning, unless it is a {@link misreadNumber}. */
export const strictNumberTypes: RegExp =
  /\b(?:(?:tiny|small|medium|big)?int(?:eger|\d)?|real|float|double|decimal|numeric)\b/i;
const misreadNumber = /^(?:[-+]?\d+,\d+|nan)$/i;
const plainNumber = /^[-+]?(?:\d+(?:\.\d*)?|\.\d+)(?:e[-+]?\d+)?$/i;
const groupedNumbers = {
  '.': /^[-+]?\d{1,3}(?:[,'\s]\d{3})+(?:\.\d*)?$/,
  ',': /^[-+]?\d{1,3}(?:[.'\s]\d{3})+(?:,\d*)?$/,
};
/** PostgreSQL's `money` in the C and US locales, with or without its thousands separators. */
const dollars = /^-?\$(?:\d{1,3}(?:,\d{3})+|\d+)\.\d\d$/;
/** Unix times and Julian days. Spreadsheets count days with five digits, which SQLite would misread. */
const numericDate = /^(?!\d{5}(?:\.|$))-?\d+(?:\.\d+)?$/;
const compactDate = /^[12]\d{3}(?:0[1-9]|1[0-2])[0-3]\d(?:\d{6})?$/;
/** A double keeps so many decimal digits. */
const exactDigits = 15;
const useText = 'Declare the column as TEXT to keep it as it is';

/** See https://sqlite.org/datatype3.html#determination_of_column_affinity. ANY is taken as in a STRICT table. */
export function affinityOf(type: string): 'integer' | 'text' | 'none' | 'real' | 'numeric' {
  if (/int/i.test(type)) return 'integer';
  if (/char|clob|text/i.test(type)) return 'text';
  if (/blob|^(?:any)?$/i.test(type)) return 'none';
  return /real|floa|doub/i.test(type) ? 'real' : 'numeric';
}

export function conversionFor(type: string, format: ValueFormat): Conversion {
  const isText = /char|clob|text|^(?:any)?$/i.test(type);
  const convert = conversionOfType(type, format);
  return (field, doubt) => {
    if (field === '') return isText ? field : null;
    if (field.includes('\0')) return new InvalidValue('contains a NUL character', 'Remove it.');
    const value = convert(field, doubt);
    if (typeof value !== 'string' || !value.includes('\\')) return value;
    if (value === '\\N' && format.nullText === undefined)
      doubt("was stored as text. If it means NULL, pass `--null '\\N'`");
    else if (format.delimiter === '\t' && !value.replaceAll(/\\[\\nrt]/g, '').includes('\\'))
      doubt(
        'was stored with its backslashes. If they are escapes, as in the text format of COPY, export CSV',
      );
    return value;
  };
}

function conversionOfType(type: string, format: ValueFormat): Conversion {
  if (/^(?:any)?$/i.test(type)) return format.nullText === '' ? toUntyped : (field) => field;
  if (affinityOf(type) === 'text' || type.endsWith(']')) return (field) => field;
  if (numberTypes.test(type)) return numberConversion(type, format);
  if (/^bool/i.test(type)) return toBoolean;
  if (/^(?:(?:small)?date(?!range)|timestamp)/i.test(type)) return dateConversion(type);
  if (/^time(?:tz)?\b/i.test(type)) return toTime;
  if (/blob|bytea|binary/i.test(type)) return (field) => blobOf(field) ?? field;
  return toOtherType;
}

const toUntyped: Conversion = (field, doubt) => {
  if (plainNumber.test(field) || /^-?Infinity$/.test(field) || blobOf(field) !== null)
    doubt('may have changed its type, because neither CSV nor the column has one. Declare the type');
  return field;
};

/** A type that SQLite does not know, such as UUID, converts whatever looks like a number. */
const toOtherType: Conversion = (field, doubt) => {
  if (plainNumber.test(field) && String(Number(field)) !== field && String(int64Of(field)) !== field)
    doubt(`was stored as a number. ${useText}`);
  else if (/^-?\d[\d.]*,\d+$/.test(field))
    doubt('was stored as text. If it is a number, declare the column as NUMERIC and pass `--decimal`');
  return field;
};

const toBoolean: Conversion = (field, doubt) => {
  if (/^(?:t|true|y|yes|on)$/i.test(field)) return 1;
  if (/^(?:f|false|n|no|off)$/i.test(field)) return 0;
  if (!plainNumber.test(field)) doubt('is not a boolean, and was stored as text. Write true or false');
  return field;
};

function dateConversion(type: string): Conversion {
  const isStrict = !/^small/i.test(type);
  return (field, doubt) => {
    if (compactDate.test(field))
      doubt(
        'was stored as a number, which date functions do not read as YYYYMMDD. Write dates as YYYY-MM-DD',
      );
    const date = numericDate.test(field) ? field : sqliteDate(field);
    if (date !== null) return date;
    if (isStrict && !isUnambiguousDate(field))
      return new InvalidValue(
        'is not a date that SQLite reads',
        'Write dates as YYYY-MM-DD and time zones as +HH:MM, name the text for NULL (`--null`), or declare the column as TEXT.',
      );
    doubt(
      'was stored unchanged, but date functions do not read it. Write dates as YYYY-MM-DD HH:MM:SS+HH:MM',
    );
    return field;
  };
}

const toTime: Conversion = (field, doubt) => {
  const time = sqliteTime(field) ?? sqliteDate(field);
  if (time === null && !plainNumber.test(field))
    doubt('is not a time that SQLite reads. Write it as HH:MM:SS');
  return time ?? field;
};

function numberConversion(type: string, { decimal, delimiter }: ValueFormat): Conversion {
  const [affinity, isMoney, isStrict] = [affinityOf(type), /money/i.test(type), strictNumberTypes.test(type)];
  // Spreadsheets separate fields with semicolons where the comma is the decimal separator.
  const mayGroup = decimal === undefined && (delimiter === ';' || affinity === 'integer');
  return (field, doubt) => {
    const number =
      isMoney && dollars.test(field) ? field.replaceAll(/[$,]/g, '') : numberOf(field.trim(), decimal);
    if (number === null && /^[-+]?inf(?:inity)?$/i.test(field))
      return field[0] === '-' ? -Infinity : Infinity;
    if (number === null && !isStrict && !misreadNumber.test(field)) {
      doubt(
        'is not a number in the expected format, and was not converted. Sums and comparisons may misread it',
      );
      return field;
    }
    if (number === null)
      return new InvalidValue(
        'is not a number',
        'Correct it, or name the decimal separator (`--decimal`) or the text for NULL (`--null`).',
      );
    if (mayGroup && /^[-+]?[1-9]\d{0,2}\.\d{3}$/.test(number))
      doubt(
        'was read with a decimal point, which may be a thousands separator. Name the decimal one (`--decimal`)',
      );
    if (number.length <= exactDigits && !/e/i.test(number)) return number;
    if (affinity !== 'real' && int64Of(number) !== null) return number;
    if (affinity === 'integer' && /^[-+]?\d+$/.test(number))
      return new InvalidValue(
        'is outside the range of a 64-bit integer, and would be rounded',
        `${useText}.`,
      );
    if (isRounded(number, affinity === 'real')) doubt(`was rounded to a 64-bit float. ${useText}`);
    return number;
  };
}

/** @param isApproximate whether the column is declared as a float, whose fractions are expected to be rounded. */
function isRounded(number: string, isApproximate: boolean): boolean {
  const digitsOf = (text: string): string =>
    /[1-9](?:\d*[1-9])?/.exec(text.replaceAll(/\.|e.*/gi, ''))?.[0] ?? '';
  const stored = Number(number);
  if (isApproximate && /[.e]/i.test(number) && stored !== 0 && Number.isFinite(stored)) return false;
  return digitsOf(String(stored)) !== digitsOf(number);
}

function int64Of(number: string): bigint | null {
  const integer = /^[-+]?0*\d{1,19}$/.test(number) ? BigInt(number) : null;
  return integer !== null && BigInt.asIntN(64, integer) === integer ? integer : null;
}

/** Reads SQLite's `x'00ff'` and PostgreSQL's `\x00ff`. */
function blobOf(field: string): Uint8Array | null {
  const [, quoted, hex = quoted] = /^(?:x'([\da-f]*)'|\\x([\da-f]*))$/i.exec(field) ?? [];
  return hex === undefined || hex.length % 2 === 1 ? null : Buffer.from(hex, 'hex');
}

/** The number as SQLite reads it. Thousands separators count only if the decimal separator is known. */
export function numberOf(field: string, decimal: Decimal | undefined): string | null {
  const isGrouped = decimal !== undefined && groupedNumbers[decimal].test(field);
  const digits = isGrouped ? field.replaceAll(decimal === ',' ? /[.'\s]/g : /[,'\s]/g, '') : field;
  if (decimal === ',' && digits.includes('.')) return null;
  const number = decimal === ',' ? digits.replace(',', '.') : digits;
  return plainNumber.test(number) ? number : null;
}
