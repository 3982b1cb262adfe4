/**
 * The recorded CPU time of each test file, with its child processes. It orders the test files, and decides what fits into CI, into
 * `pnpm verify` and into a night run. None of these decisions reads a clock, so a busy machine makes the same ones.
 */
import { existsSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { allTestFiles, isFastFile, isNightFile, releaseOnlyFile, releaseOnlyFiles } from './test-files.ts';

/** CPU seconds of a file: without its tests that have the night tag, and of those tests if it is known. */
export type Cost = readonly [seconds: number, taggedSeconds?: number];

const costsFile = '.ci/costs.json';

/** Two cores have twice as many CPU seconds as a phase has seconds, less a tenth for vitest itself. */
export const cpuSecondsIn = (seconds: number): number => seconds * 1.8;

/** The fast tests and the system tests of CI. The checks and the demo take the rest of its 35 minutes. */
const budgetCpuSeconds = cpuSecondsIn(350 + 1350);

/** Assumed for what has not been recorded. */
const assumedSeconds = { fast: 1, system: 60, night: 600 } as const;

export class TestCosts {
  readonly #root: string;
  readonly #rows: Record<string, Cost>;

  constructor(root: string) {
    const path = join(root, costsFile);
    this.#root = root;
    this.#rows = existsSync(path) ? (JSON.parse(readFileSync(path, 'utf8')) as Record<string, Cost>) : {};
  }

  /** Without the tests that have the night tag. @param file relative to the root. */
  of(file: string): number {
    const kind = isFastFile(file) ? 'fast' : isNightFile(file) ? 'night' : 'system';
    return this.#rows[file]?.[0] ?? assumedSeconds[kind];
  }

  #sum(files: readonly string[]): number {
    return files.reduce((sum, file) => sum + this.of(file), 0);
  }

  /** Of the tests that have the night tag. */
  ofTagged(file: string): number {
    return this.#rows[file]?.[1] ?? assumedSeconds.night;
  }

  /** Also removes the rows of deleted files. */
  record(file: string, [seconds, taggedSeconds = this.#rows[file]?.[1]]: Cost): void {
    const cost = taggedSeconds === undefined ? [seconds] : [seconds, taggedSeconds];
    this.#rows[file] = cost.map((one) => Math.max(0.1, Math.round(one * 10) / 10)) as unknown as Cost;
    const lines = Object.keys(this.#rows)
      .filter((one) => existsSync(join(this.#root, one)))
      .toSorted()
      .map((one) => `  "${one}": [${this.#rows[one]?.join(', ')}]`);
    writeFileSync(join(this.#root, costsFile), `{\n${lines.join(',\n')}\n}\n`);
  }

  /** Why CI does not fit into its budget, or cannot be shown to. */
  budgetProblems(): string[] {
    const all = allTestFiles(this.#root);
    const moved = releaseOnlyFiles(this.#root);
    const slow = all.filter((file) => !isFastFile(file) && !isNightFile(file));
    const system = slow.filter((file) => !moved.includes(file));
    const cost = Math.round(this.#sum([...all.filter(isFastFile), ...system]));
    return [
      ...moved
        .filter((file) => !slow.includes(file))
        .map((file) => `${releaseOnlyFile} lists ${file}, which is not a system test file`),
      ...system.filter((file) => !(file in this.#rows)).map((file) => `${file} has no recorded cost`),
      ...(cost > budgetCpuSeconds
        ? [`the tests of CI cost ${cost} CPU seconds, and the budget is ${budgetCpuSeconds}`]
        : []),
    ];
  }
}
