/**
 * The descriptor through which this package reads the database file itself.
 *
 * Closing any descriptor of a file drops all POSIX locks that the process has on it. SQLite would not notice, and another process could
 * then delete the WAL. The driver really closes a connection only when its statements have been garbage collected, and a database may be
 * opened again before that. So a process has one descriptor per file, and closes it when all its users have been collected.
 */
import { type BigIntStats, constants, statSync } from 'node:fs';
import type { Files, OpenFile } from '../ports.ts';

const byFile = new Map<string, MainDescriptor>();
const keyOf = ({ dev, ino }: BigIntStats): string => `${dev}:${ino}`;

export class MainDescriptor {
  static readonly #collected = new FinalizationRegistry<MainDescriptor>((descriptor) => {
    if (--descriptor.#users === 0) void descriptor.#close();
  });

  readonly handle: OpenFile;
  readonly #key: string;
  #users = 0;

  private constructor(handle: OpenFile, key: string) {
    this.handle = handle;
    this.#key = key;
  }

  /**
   * Creates the file if it is missing. The caller must have locked the directory, and call {@link keepFor} before it awaits anything else.
   */
  static async open(path: string, files: Files): Promise<MainDescriptor> {
    const found = statSync(path, { bigint: true, throwIfNoEntry: false });
    const known = found && byFile.get(keyOf(found));
    if (known !== undefined) return known;
    const handle = await files.open(path, constants.O_RDWR | constants.O_CREAT, 0o600);
    const stats = await handle.stat({ bigint: true });
    const descriptor = new MainDescriptor(handle, keyOf(stats));
    byFile.set(descriptor.#key, descriptor);
    return descriptor;
  }

  /** @param user an object that owns connections to the file. */
  keepFor<User extends object>(user: User): User {
    this.#users++;
    MainDescriptor.#collected.register(user, this);
    return user;
  }

  /** Frees the disk space of a deleted file, which closed connections would keep until they are collected. */
  async discardIfDeleted(): Promise<void> {
    if ((await this.handle.stat({ bigint: true })).nlink === 0n) await this.handle.truncate(0);
  }

  async #close(): Promise<void> {
    byFile.delete(this.#key);
    await this.handle.close().catch(() => undefined);
  }
}
