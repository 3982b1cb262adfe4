/** Shows any value on one line. A machine that runs in the page passes its own objects, which may be cyclic or huge. */
import { printable } from '@cluster/core/support';

const depthMax = 12;

/** @param ancestors the objects that contain the value. */
export function brief(value: unknown, lettersMax = 80, ancestors: readonly object[] = []): string {
  if (value === null || value === undefined) return '–';
  if (typeof value === 'string') return cut(printable(value), lettersMax);
  if (typeof value === 'number') return String(Math.round(value * 1000) / 1000);
  if (typeof value === 'boolean' || typeof value === 'bigint') return String(value);
  if (typeof value !== 'object') return typeof value;
  if (ancestors.includes(value)) return '[Circular]';
  if (ancestors.length >= depthMax) return '…';
  const inside = [...ancestors, value];
  return cut(
    objectText(value, lettersMax, (item) => brief(item, lettersMax, inside)),
    lettersMax,
  );
}

function objectText(value: object, lettersMax: number, textOf: (item: unknown) => string): string {
  if (value instanceof Date) return value.toJSON() ?? 'Invalid Date';
  if (value instanceof RegExp || value instanceof URL) return textOf(String(value));
  if (value instanceof ArrayBuffer || value instanceof Uint8Array || value instanceof DataView)
    return `${value.byteLength} bytes`;
  if (value instanceof Error) {
    const { code, name, message, cause } = value as Error & { readonly code?: unknown };
    return `${textOf(code ?? name)}: ${textOf(message)}${cause === undefined ? '' : `, caused by ${textOf(cause)}`}`;
  }
  if (Array.isArray(value) || value instanceof Set || ArrayBuffer.isView(value))
    return joined(value as Iterable<unknown>, ' ', lettersMax, textOf) ?? 'none';
  const entries: Iterable<readonly [unknown, unknown]> = value instanceof Map ? value : Object.entries(value);
  return joined(entries, ', ', lettersMax, ([key, item]) => `${textOf(key)} ${textOf(item)}`) ?? '';
}

/** Stops once the text is long enough. @returns null if there are no items. */
function joined<T>(
  items: Iterable<T>,
  separator: string,
  lettersMax: number,
  textOf: (item: T) => string,
): string | null {
  let text: string | null = null;
  for (const item of items) {
    text = text === null ? textOf(item) : text + separator + textOf(item);
    if (text.length > lettersMax) break;
  }
  return text;
}

const cut = (text: string, lettersMax: number): string =>
  text.length > lettersMax ? `${text.slice(0, lettersMax - 1)}…` : text;
