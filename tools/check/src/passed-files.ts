/** Remembers which test files have passed, so that the release suite can run in parts. */
import { createHash } from 'node:crypto';
import { appendFileSync, existsSync, mkdirSync, readFileSync, statSync } from 'node:fs';
import { dirname, join } from 'node:path';
import type { FileResult } from './counts.ts';
import { gitFiles } from './git-files.ts';
import { isFastFile, isTestFile } from './test-files.ts';
import { seedShiftVariable } from './test-setup/seed-shift.ts';

const hashOf = (...parts: readonly (string | Uint8Array)[]): string =>
  parts.reduce((hash, part) => hash.update(part).update('\0'), createHash('sha256')).digest('hex');

export class PassedFiles {
  readonly #path: string;
  /** By test file: a hash of all that its result depends on. */
  readonly #keys: ReadonlyMap<string, string>;

  private constructor(path: string, keys: ReadonlyMap<string, string>) {
    this.#path = path;
    this.#keys = keys;
  }

  /**
   * A test may read any file but a test file, so each of those counts for all tests. `.ci` does not, because `--record` changes it.
   * Some fast tests also read the test files of their package.
   * @throws RangeError outside a git checkout.
   */
  static async open(root: string): Promise<PassedFiles> {
    const files = (await gitFiles(root, ['ls-files', '-co', '--exclude-standard'])).filter(
      (file) => !file.startsWith('.ci/') && statSync(join(root, file), { throwIfNoEntry: false })?.isFile(),
    );
    const contentOf = (file: string): string => hashOf(file, readFileSync(join(root, file)));
    const others = files.filter((file) => !isTestFile(file)).toSorted();
    const shared = hashOf(process.version, process.env[seedShiftVariable] ?? '', ...others.map(contentOf));
    const tests = new Map(files.filter(isTestFile).map((file) => [file, contentOf(file)]));
    const keys = [...tests.keys()].map((file) => {
      const prefix = isFastFile(file) ? file.replace(/(?<=\/test\/).*/, '') : file;
      const read = [...tests].filter(([other]) => other.startsWith(prefix)).map(([, content]) => content);
      return [file, hashOf(shared, file, ...read.toSorted())] as const;
    });
    return new PassedFiles(join(root, '.cluster/passed-tests'), new Map(keys));
  }

  /** The number of tests in each file whose last run on today's code passed. */
  list(): Map<string, number> {
    const text = existsSync(this.#path) ? readFileSync(this.#path, 'utf8') : '';
    const passed = new Map([...text.matchAll(/^(\w+) (\d+)\n/gm)].map(([, key, n]) => [key, Number(n)]));
    const all = [...this.#keys].map(([file, key]) => [file, passed.get(key) ?? 0] as const);
    return new Map(all.filter(([, count]) => count > 0));
  }

  /** A file with a skipped test runs again, because the program that it needs may be there then. */
  add({ file, counts: { passed, failed, skipped } }: FileResult): void {
    mkdirSync(dirname(this.#path), { recursive: true });
    appendFileSync(this.#path, `${this.#keys.get(file) ?? ''} ${failed + skipped > 0 ? 0 : passed}\n`);
  }
}
