/**
 * How 0.4 converted CSV fields. It only finishes an import that began so, which is recognised by its SQL:
 * that must never change.
 */
import {
  type Conversion,
  type CsvColumn,
  type Decimal,
  InvalidValue,
  numberOf,
  strictNumberTypes,
} from '../import/csv-values.ts';

const date = /^\d{4}-\d\d-\d\d(?:$|[ T]\d\d:\d\d)|^(?!\d{5}(?:\.|$))-?\d+(?:\.\d+)?$/;

export function legacyConversion({ type }: CsvColumn, decimal: Decimal | undefined): Conversion {
  const [isText, isNumber, isDate, isBoolean] = [
    /char|clob|text|^(?:any)?$/i,
    strictNumberTypes,
    /^(?:date|timestamp)/i,
    /^bool/i,
  ].map((one) => one.test(type));
  return (field) => {
    if (field === '' && !isText) return null;
    if (isBoolean && /^(?:true|false)$/i.test(field)) return Number(/^t/i.test(field));
    const value = isNumber ? numberOf(field.trim(), decimal) : field;
    if (value === null || field.includes('\0') || (isDate && !date.test(field)))
      return new InvalidValue(`is not a valid ${type}`, 'Correct it.');
    return value;
  };
}
