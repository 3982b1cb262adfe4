/** Parses and validates the JSON of clients, at a cost that is proportional to its size. */
import { isUtf8 } from 'node:buffer';
import * as z from 'zod';
import { invalidRequest } from './http-error.ts';

/** Validation is recursive. */
const depthMax = 256;
/** Each value takes tens of bytes once it is parsed. Valid Hrana has more than five bytes for each, and unknown fields get some slack. */
const valuesMaxOf = (bytes: number): number => Math.min(1024 + Math.floor(bytes / 5), 8_000_000);
const [quote, backslash, comma] = [0x22, 0x5c, 0x2c];
/** These are `{` and `}`. With this bit set, `[` and `]` are the same. */
const [opening, closing, braceBit] = [0x7b, 0x7d, 0x20];

/** @throws HttpError */
export function parseJson(bytes: Buffer): unknown {
  // Decoding would replace the invalid bytes with U+FFFD.
  if (!isUtf8(bytes)) throw invalidRequest('The request is not valid UTF-8.');
  if (bytes.length > depthMax) checkShape(bytes);
  try {
    return JSON.parse(bytes.toString());
  } catch {
    throw invalidRequest('The request is not valid JSON.');
  }
}

function checkShape(bytes: Buffer): void {
  const { length } = bytes;
  const valuesMax = valuesMaxOf(length);
  for (let at = 0, depth = 0, values = 0; at < length; at++) {
    const byte = bytes[at] as number;
    if (byte === quote) {
      while (++at < length && bytes[at] !== quote) if (bytes[at] === backslash) at++;
    } else if ((byte | braceBit) === closing) depth--;
    else if (byte === comma || (byte | braceBit) === opening) {
      if (byte !== comma && ++depth > depthMax)
        throw invalidRequest(`The request exceeds the nesting limit of ${depthMax} levels.`);
      if (++values > valuesMax)
        throw invalidRequest(`The request of ${length} bytes exceeds its limit of ${valuesMax} JSON values.`);
    }
  }
}

/** As `z.array`, but it stops at the first invalid item. It validates in place, so that a large request is not in memory twice. */
export const list = <Item extends z.ZodType>(item: Item): z.ZodType<z.output<Item>[]> =>
  z.custom<unknown[]>(Array.isArray, 'expected an array').transform((items, context) => {
    for (let at = 0; at < items.length; at++) {
      const { success, data, error } = item.safeParse(items[at]);
      if (!success) {
        const [{ message, path }] = error.issues as [z.core.$ZodIssue];
        context.issues.push({ code: 'custom', message, path: [at, ...path], input: undefined });
        return z.NEVER;
      }
      items[at] = data;
    }
    return items as z.output<Item>[];
  });

/** @throws HttpError */
export function parsed<Schema extends z.ZodType>(schema: Schema, body: unknown): z.output<Schema> {
  const { success, data, error } = schema.safeParse(body);
  if (success) return data;
  const [issue] = error.issues;
  throw invalidRequest(`${issue?.path.join('.') ?? ''}: ${issue?.message ?? 'invalid'}`);
}
