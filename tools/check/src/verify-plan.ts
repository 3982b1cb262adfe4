/** Chooses the tests that `pnpm verify` runs for a change, by their recorded costs. */
import { cpuSecondsIn, type TestCosts } from './test-costs.ts';
import { isFastFile, isNightFile, isTestFile } from './test-files.ts';

/** Ten minutes, less the checks, and less the time in which vitest transforms and imports the packages. */
export const verifyCpuSeconds: number = cpuSecondsIn(600 - 140 - 130);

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

const packageOf = (file: string): string | undefined => /^(?:packages|tools)\/[^/]+(?=\/)/.exec(file)?.[0];

/** The packages that test files outside themselves. */
const testers = [
  [/\.md$|^docs\//, 'tools/check'],
  [/^docs\/examples\//, 'tools/e2e'],
  [/^deploy\//, 'packages/cli'],
] as const;

/** The directories of the packages whose code has changed. `*` stands for all, after a change of their shared configuration. */
export function changedPackages(files: readonly string[]): string[] {
  const others = files.filter((file) => !isTestFile(file) && !/^(?:\.ci|\.github|api)\//.test(file));
  const owners = others.flatMap((file) => {
    const outside = testers.filter(([pattern]) => pattern.test(file)).map(([, tester]) => tester);
    const found = [packageOf(file) ?? [], outside].flat();
    return found.length > 0 ? found : ['*'];
  });
  return [...new Set(owners)];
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
  const isIn = (packages: readonly string[], file: string): boolean =>
    packages.includes(packageOf(file) ?? '');
  const features = [
    ...changed.filter((file) => !isTestFile(file)).flatMap(namesOf),
    ...own.map((directory) => directory.replace(/.*\//, '')),
  ];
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
  const take = (file: string, into: string[]): boolean => {
    const cost = costs.of(file);
    // One file uses little more than one core.
    if (plan.cpuSeconds + cost > verifyCpuSeconds || cost > verifyCpuSeconds / 2) return false;
    plan.cpuSeconds += cost;
    into.push(file);
    return true;
  };
  const filesOf = (isChanged: boolean): string[] =>
    related.filter(({ rank }) => (rank === 0) === isChanged).map(({ file }) => file);
  for (const file of filesOf(true)) if (!take(file, plan.files)) plan.leftOut.push(file);
  for (const file of plan.files) if (costs.of(file) <= verifyCpuSeconds / 4) take(file, plan.shifted);
  for (const file of filesOf(false)) if (!take(file, plan.files)) plan.leftOut.push(file);
  return plan;
}
