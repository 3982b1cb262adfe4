/**
 * A Map for values that come and go under rising numbers, such as calls that wait for their answers.
 *
 * A real Map makes a new table after every few hundred changes. Once the Map is old, V8 frees those tables, and the
 * values that were in them, only in a full collection. Here consecutive numbers have different places in one array, and
 * only a number whose place is taken goes to a Map.
 */
const placesMin = 8;
/** An empty table gives back an array with more places than this. */
const keptPlacesMax = 4096;

/** Values by rising numbers, without the garbage of a Map. A value must not be undefined or null. */
export class NumberedTable<T> {
  #size = 0;
  #numbers: number[] = [];
  #values: (T | undefined)[] = [];
  #others: Map<number, T> | null = null;

  constructor(entries: Iterable<readonly [number, T]> = []) {
    this.clear();
    for (const [number, value] of entries) this.set(number, value);
  }

  get size(): number {
    return this.#size;
  }

  get(number: number): T | undefined {
    const place = this.#placeOf(number);
    return (this.#numbers[place] === number ? this.#values[place] : undefined) ?? this.#others?.get(number);
  }

  set(number: number, value: T): void {
    if (this.#size * 2 >= this.#values.length) this.#rebuild(this.#values.length * 2, this.entries());
    const place = this.#placeOf(number);
    if (this.get(number) === undefined) this.#size++;
    const isFree = this.#values[place] === undefined || this.#numbers[place] === number;
    if (!isFree || this.#others?.has(number) === true)
      return void (this.#others ??= new Map()).set(number, value);
    this.#numbers[place] = number;
    this.#values[place] = value;
  }

  /** Removes a value, and returns it. */
  take(number: number): T | undefined {
    const value = this.get(number);
    if (value === undefined) return undefined;
    if (this.#others?.delete(number) !== true) this.#values[this.#placeOf(number)] = undefined;
    else if (this.#others.size === 0) this.#others = null;
    if (--this.#size === 0 && this.#values.length > keptPlacesMax) this.clear();
    return value;
  }

  /** Whether the number would have a place in the array. Whoever chooses the numbers can skip the others. */
  hasPlaceFor(number: number): boolean {
    return this.#values[this.#placeOf(number)] === undefined;
  }

  /** A copy, the lowest number first. */
  entries(): (readonly [number, T])[] {
    const entries: (readonly [number, T])[] = [...(this.#others ?? [])];
    this.#values.forEach((value, place) => {
      if (value !== undefined) entries.push([this.#numbers[place] as number, value]);
    });
    return entries.sort((a, b) => a[0] - b[0]);
  }

  /** A copy, in the order of the numbers. */
  values(): T[] {
    return this.entries().map(([, value]) => value);
  }

  clear(): void {
    this.#rebuild(placesMin, []);
  }

  #placeOf(number: number): number {
    return number & (this.#values.length - 1);
  }

  #rebuild(places: number, entries: readonly (readonly [number, T])[]): void {
    this.#numbers = Array.from({ length: places }, () => 0);
    this.#values = Array.from({ length: places });
    this.#others = null;
    this.#size = 0;
    for (const [number, value] of entries) this.set(number, value);
  }
}
