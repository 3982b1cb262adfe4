/**
 * Encodes large responses chunk by chunk, as the client reads them. As one string, a response would take several times the memory of its
 * results.
 */

/** A chunk has at least so many characters, unless it is the last. */
export const chunkLength = 64 * 1024;

/** An array whose items are converted only while they are encoded. */
export class LazyList<Item> {
  readonly #items: readonly Item[];
  readonly #convert: (item: Item) => unknown;

  constructor(items: readonly Item[], convert: (item: Item) => unknown) {
    this.#items = items;
    this.#convert = convert;
  }

  *[Symbol.iterator](): Generator {
    for (const item of this.#items) yield this.#convert(item);
  }

  toJSON(): unknown[] {
    return this.#items.map(this.#convert);
  }
}

/** The JSON of the values, with the separator between them. */
export async function* chunksOf(
  values: Iterable<object> | AsyncIterable<object>,
  separator = '\n',
): AsyncGenerator<string> {
  let [chunk, before] = ['', ''];
  for await (const value of values) {
    chunk += before;
    before = separator;
    // An entry of a cursor has one row at most.
    for (const part of Array.isArray(values) ? partsOf(value) : [JSON.stringify(value)]) {
      chunk += part;
      if (chunk.length < chunkLength) continue;
      yield chunk;
      chunk = '';
    }
  }
  if (chunk !== '') yield chunk;
}

function* partsOf(value: unknown): Generator<string> {
  if (typeof value !== 'object' || value === null) return yield JSON.stringify(value ?? null);
  const isList = Array.isArray(value) || value instanceof LazyList;
  let separator = '';
  yield isList ? '[' : '{';
  if (isList)
    for (const item of value as Iterable<unknown>) {
      if (value instanceof LazyList) yield separator + JSON.stringify(item);
      else {
        yield separator;
        yield* partsOf(item);
      }
      separator = ',';
    }
  else
    for (const [key, field] of Object.entries(value)) {
      if (field === undefined) continue;
      yield `${separator}${JSON.stringify(key)}:`;
      yield* partsOf(field);
      separator = ',';
    }
  yield isList ? ']' : '}';
}
