/** Chooses the tests that `pnpm verify` runs for a change, by their recorded costs. */
import { cpuSecondsIn, type TestCosts } from './test-costs.ts';
import { isFastFile, isNightFile, isTestFile } from './test-files.ts';

/** Ten minutes, less the checks and the start of vitest. */
export const verifyCpuSeconds: number = cpuSecondsIn(600 - 170);

export interface Change {
  readonly files: readonly string[];
  /** The directories of the changed packages and of their dependants. */
  readonly affected: readonly string[];
}

export interface VerifyPlan {
  readonly files: readonly string[];
  /** Those that run again with shifted seeds. */
  readonly shifted: readonly string[];
  /** Related to the change, but too expensive. */
  readonly leftOut: readonly string[];
  readonly cpuSeconds: number;
}

/** Which package a file belongs to. `tools/check` tests the manual, and `packages/cli` the deployment files. */
const ownerOf = (file: string): string | undefined =>
  file.endsWith('.md') || file.startsWith('docs/')
    ? 'tools/check'
    : file.startsWith('deploy/')
      ? 'packages/cli'
      : /^(?:packages|tools)\/[^/]+(?=\/)/.exec(file)?.[0];

/** The directories of the packages whose code has changed. `*` stands for all, after a change of their shared configuration. */
export function changedPackages(files: readonly string[]): string[] {
  const others = files.filter((file) => !isTestFile(file) && !/^(?:\.ci|\.github|api)\//.test(file));
  return [...new Set(others.map((file) => ownerOf(file) ?? '*'))];
}

/** The names of a file's directories and its own, without those that every package has. */
const namesOf = (file: string): string[] =>
  file
    .replace(/^(?:packages|tools)\/[^/]+\//, '')
    .split('/')
    .map((name) => name.replace(/\..*/, ''))
    .filter((name) => !['', 'src', 'test', 'node', 'core', 'index'].includes(name));

export function planVerify(
  { files: changed, affected }: Change,
  tests: readonly string[],
  costs: Pick<TestCosts, 'of'>,
): VerifyPlan {
  const own = changedPackages(changed);
  const isIn = (packages: readonly string[], file: string): boolean => packages.includes(ownerOf(file) ?? '');
  const features = changed.filter((file) => !isTestFile(file)).flatMap(namesOf);
  const isOfFeature = (file: string): boolean =>
    namesOf(file).some((name) => features.some((feature) => `-${name}-`.includes(`-${feature}-`)));
  /** The tests of a lower rank run first. */
  const rankOf = (file: string): number => {
    if (changed.includes(file)) return 0;
    if (!isIn(affected, file) || isNightFile(file)) return Infinity;
    if (isFastFile(file)) return isIn(own, file) ? 1 : 2;
    return isOfFeature(file) ? 3 : isIn(own, file) ? 4 : Infinity;
  };
  const related = tests
    .map((file) => ({ file, rank: rankOf(file) }))
    .filter(({ rank }) => rank < Infinity)
    .toSorted((a, b) => a.rank - b.rank || costs.of(a.file) - costs.of(b.file));
  const plan = { files: [] as string[], shifted: [] as string[], leftOut: [] as string[], cpuSeconds: 0 };
  for (const { file, rank } of related) {
    const cost = costs.of(file) * (rank === 0 ? 2 : 1);
    // One file uses little more than one core.
    if (plan.cpuSeconds + cost > verifyCpuSeconds || cost > verifyCpuSeconds / 2) plan.leftOut.push(file);
    else {
      plan.cpuSeconds += cost;
      plan.files.push(file);
      if (rank === 0) plan.shifted.push(file);
    }
  }
  return plan;
}
