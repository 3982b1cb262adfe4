/**
 * A state file whose name was not reserved before 0.8, so a program may have a file of its own there. That file is never changed: ours then
 * gets a name with the reserved prefix. Otherwise it keeps the name under which 0.8 finds it after a downgrade.
 */
import { type Disk, toPromise } from '@cluster/core';
import { codeOf } from '../errors.ts';
import { readStateFile, replaceStateFile, reservedPrefix } from './state-file.ts';

/** More than any of our files has. */
const bytesMax = 16 * 2 ** 20;

/** `unreadable` is not JSON, or cannot be opened: it may be a program's file, or ours after corruption. */
export type Occupant = 'none' | 'ours' | 'foreign' | 'unreadable';

export interface SharedNameContents<T> {
  /** Ours, under either name; null if there is none. */
  readonly value: T | null;
  /** What has the shared name. */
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

  /** The shared name takes precedence, because 0.8 writes only that. */
  async read(): Promise<SharedNameContents<T>> {
    const shared = await this.#readAt(this.#name);
    return { ...shared, value: shared.value ?? (await this.#readAt(this.#reservedName)).value };
  }

  /** Calls must not overlap. @param mayTakeName false leaves the shared name free, if it is. */
  async replace(bytes: Uint8Array, mayTakeName = true): Promise<void> {
    const { occupant } = await this.#readAt(this.#name);
    const isShared = occupant === 'ours' || (occupant === 'none' && mayTakeName);
    const name = isShared ? this.#name : this.#reservedName;
    await replaceStateFile(this.#disk, name, bytes, `${this.#reservedName}.new`);
    if (isShared) await this.#unlink(this.#reservedName);
  }

  async remove(): Promise<void> {
    await this.#unlink(this.#reservedName);
    if ((await this.#readAt(this.#name)).occupant === 'ours') await this.#unlink(this.#name);
  }

  async #readAt(name: string): Promise<SharedNameContents<T>> {
    try {
      const bytes = await readStateFile(this.#disk, name, bytesMax);
      if (bytes === null) return { value: null, occupant: 'none' };
      const value = this.#parse(JSON.parse(new TextDecoder().decode(bytes)));
      return { value, occupant: value === null ? 'foreign' : 'ours' };
    } catch (error) {
      if (codeOf(error) === 'DISK_WRONG_KIND') return { value: null, occupant: 'foreign' };
      if (error instanceof SyntaxError || codeOf(error) === 'DISK_PERMISSION')
        return { value: null, occupant: 'unreadable' };
      throw error;
    }
  }

  #unlink(name: string): Promise<void> {
    return toPromise<void>((done) => this.#disk.remove(name, done)).catch((error: unknown) => {
      if (codeOf(error) !== 'DISK_NOT_FOUND') throw error;
    });
  }
}

/** It has no `.json`, because a database may take every such file for a collection. */
export const reservedNameOf = (name: string): string => `${reservedPrefix}${name.replace(/\.json$/, '')}`;
