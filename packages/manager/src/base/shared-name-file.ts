/**
 * A state file that releases 0.8 to 0.10 have stored under a name that is not reserved, so a program may have a file of its own there. That
 * file is never changed, and the program may replace or delete ours. So ours has a name with the reserved prefix. A stored one under the
 * shared name is kept current instead of being deleted, because a program's file may have the same contents.
 */
import type { Disk } from '@cluster/core';
import { plainEqual, toPromise } from '@cluster/core/support';
import { codeOf } from './errors.ts';
import { readStateFile, replaceStateFile, reservedPrefix } from './state-file.ts';

/** More than any of our files has. */
const bytesMax = 16 * 2 ** 20;

/** `unreadable` is not JSON, or cannot be opened: it may be a program's file, or ours after corruption. */
export type Occupant = 'none' | 'ours' | 'foreign' | 'unreadable';

export interface SharedNameContents<T> {
  /** Ours, under either name; null if there is none. */
  readonly value: T | null;
  /** What has the shared name. It is also `unreadable` if our only file, under the reserved name, is corrupt. */
  readonly occupant: Occupant;
}

export class SharedNameFile<T> {
  readonly #disk: Disk;
  readonly #name: string;
  readonly #reservedName: string;
  readonly #parse: (json: unknown) => T | null;

  /** @param parse returns null unless the contents prove that the file is ours. */
  constructor(disk: Disk, name: string, parse: (json: unknown) => T | null) {
    this.#disk = disk;
    this.#name = name;
    this.#reservedName = reservedNameOf(name);
    this.#parse = parse;
  }

  /** The shared name takes precedence, because 0.8 wrote only that. */
  async read(): Promise<SharedNameContents<T>> {
    const { occupant, value } = await this.#readAt(this.#name);
    if (value !== null) return { occupant, value };
    const reserved = await this.#readAt(this.#reservedName);
    const isCorrupt = reserved.value === null && reserved.occupant !== 'none';
    return { occupant: isCorrupt ? 'unreadable' : occupant, value: reserved.value };
  }

  /** Calls must not overlap. */
  async replace(bytes: Uint8Array): Promise<void> {
    await this.#writeAt(this.#reservedName, bytes);
    if ((await this.#readAt(this.#name)).occupant === 'ours') await this.#writeAt(this.#name, bytes);
  }

  /** Updates the reserved copy, which is missing or outdated after 0.8 has run. It must not overlap with `replace`. */
  async syncReserved(): Promise<void> {
    const { value, bytes } = await this.#readAt(this.#name);
    if (value === null || bytes === undefined) return;
    if (!plainEqual(value, (await this.#readAt(this.#reservedName)).value))
      await this.#writeAt(this.#reservedName, bytes);
  }

  async remove(): Promise<void> {
    await this.#unlink(this.#reservedName);
    if ((await this.#readAt(this.#name)).occupant === 'ours') await this.#unlink(this.#name);
  }

  async #readAt(name: string): Promise<SharedNameContents<T> & { readonly bytes?: Uint8Array }> {
    try {
      const bytes = await readStateFile(this.#disk, name, bytesMax);
      if (bytes === null) return { value: null, occupant: 'none' };
      const value = this.#parse(JSON.parse(new TextDecoder().decode(bytes)));
      return { value, bytes, occupant: value === null ? 'foreign' : 'ours' };
    } catch (error) {
      if (codeOf(error) === 'DISK_WRONG_KIND') return { value: null, occupant: 'foreign' };
      if (error instanceof SyntaxError || codeOf(error) === 'DISK_PERMISSION')
        return { value: null, occupant: 'unreadable' };
      throw error;
    }
  }

  #writeAt(name: string, bytes: Uint8Array): Promise<void> {
    return replaceStateFile(this.#disk, name, bytes, `${this.#reservedName}.new`);
  }

  #unlink(name: string): Promise<void> {
    return toPromise<void>((done) => this.#disk.remove(name, done)).catch((error: unknown) => {
      if (codeOf(error) !== 'DISK_NOT_FOUND') throw error;
    });
  }
}

/** It has no `.json`, because a database may take every such file for a collection. */
export const reservedNameOf = (name: string): string => `${reservedPrefix}${name.replace(/\.json$/, '')}`;
