/**
 * Finds out where an interrupted import resumes. The cluster has the digests of the parts that it has loaded. Each release divides a script in its
 * own way, so all of them read the script side by side, and the one that reproduces those digests loads the rest.
 */
import { createHash } from 'node:crypto';
import type { ImportPart } from './import-parts.ts';
import { invalidInput } from './import-errors.ts';

/** The table of the loaded parts. */
export const progressTable = 'sql_imports';

/** Divides its input into parts. */
export interface Partitioner<Piece> {
  add(piece: Piece): readonly ImportPart[];
  end(): readonly ImportPart[];
}

/** The digests of the loaded parts of each unfinished import, by the digest of its first part. */
export type UnfinishedImports = ReadonlyMap<string, readonly string[]>;

/** A part that is still to be loaded. */
export interface NextPart extends ImportPart {
  readonly number: number;
  readonly digest: string;
}

/** One way to divide the input. */
class Candidate<Piece> {
  readonly partitioner: Partitioner<Piece>;
  /** The digest of its first part. */
  id = '';
  /** The digests of the loaded parts; null until it has a first part. */
  loaded: readonly string[] | null = null;
  /** How many of them it has reproduced, and the number of statements in these. */
  matched = { parts: 0, statements: 0 };
  failure: { readonly error: unknown } | null = null;
  readonly next: NextPart[] = [];
  #parts = 0;

  constructor(partitioner: Partitioner<Piece>) {
    this.partitioner = partitioner;
  }

  get isComparing(): boolean {
    return this.failure === null && (this.loaded === null || this.matched.parts < this.loaded.length);
  }

  take(divide: (partitioner: Partitioner<Piece>) => readonly ImportPart[], known: UnfinishedImports): void {
    try {
      if (this.failure === null) for (const part of divide(this.partitioner)) this.#compare(part, known);
    } catch (error) {
      this.failure = { error };
    }
  }

  #compare(part: ImportPart, known: UnfinishedImports): void {
    const digest = createHash('sha256').update(part.sql).digest('hex');
    this.id ||= digest;
    this.loaded ??= known.get(digest) ?? [];
    const number = this.#parts++;
    if (number >= this.loaded.length) this.next.push({ ...part, number, digest });
    else if (this.loaded[number] === digest)
      this.matched = { parts: number + 1, statements: part.statements };
    else throw changed(this.matched.statements);
  }
}

/** Takes the input, and returns the parts that are not loaded yet. */
export class Resumption<Piece> {
  readonly #known: UnfinishedImports;
  #candidates: readonly Candidate<Piece>[];

  /** @param partitioners this release's comes first. */
  constructor(partitioners: readonly Partitioner<Piece>[], known: UnfinishedImports) {
    this.#known = known;
    this.#candidates = partitioners
      .slice(0, known.size === 0 ? 1 : undefined)
      .map((one) => new Candidate(one));
  }

  /** The name of the import in {@link progressTable}; empty while there is no part. */
  get id(): string {
    return this.#best.id;
  }

  get partitioner(): Partitioner<Piece> {
    return this.#best.partitioner;
  }

  /** The number of statements that an earlier call has loaded. */
  get skipped(): number {
    return this.#best.matched.statements;
  }

  /** @throws ClusterError `SQL_ARGUMENT_INVALID` if the input differs from the loaded one, or the error of the partitioner */
  add(piece: Piece): readonly NextPart[] {
    for (const one of this.#candidates) one.take((partitioner) => partitioner.add(piece), this.#known);
    // Once one has recognised the import, those that have not would only pile up parts.
    if (this.#best.matched.parts > 0)
      this.#candidates = this.#candidates.filter(({ loaded }) => loaded?.length !== 0);
    const isOpen = this.#candidates.length > 1 && this.#candidates.some(({ isComparing }) => isComparing);
    return isOpen ? [] : this.#decide();
  }

  /** @throws ClusterError as {@link add} */
  end(): readonly NextPart[] {
    for (const one of this.#candidates) one.take((partitioner) => partitioner.end(), this.#known);
    const next = this.#decide();
    const { loaded, matched } = this.#best;
    if (matched.parts < (loaded?.length ?? 0)) throw changed(matched.statements);
    return next;
  }

  get #best(): Candidate<Piece> {
    return this.#candidates.reduce((best, one) => (one.matched.parts > best.matched.parts ? one : best));
  }

  #decide(): readonly NextPart[] {
    const best = this.#best;
    this.#candidates = [best];
    if (best.failure !== null) throw best.failure.error;
    return best.next.splice(0);
  }
}

const changed = (statements: number): Error =>
  invalidInput(
    `The input differs after ${statements} statements from the one that an earlier call imported.`,
    `Pass the same input. To start over, remove what was imported, and run \`DROP TABLE ${progressTable}\`.`,
  );
