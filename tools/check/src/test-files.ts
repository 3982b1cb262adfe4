/** Finds the test files that `pnpm night` and `pnpm mutate` run. */
import { existsSync, readFileSync } from 'node:fs';
import { join, relative } from 'node:path';
import { sourceFiles, workspacePackages } from './workspace.ts';

/** The absolute paths of a package's test files. */
export function testFiles(packageFolder: string): string[] {
  const folder = join(packageFolder, 'test');
  return existsSync(folder) ? sourceFiles(folder).filter((file) => file.endsWith('.test.ts')) : [];
}

export const isNightFile = (file: string): boolean => file.endsWith('.night.test.ts');

const hasNightTag = (file: string): boolean =>
  /\btags: (?:\[[^\]]*)?'night'/.test(readFileSync(file, 'utf8'));

/** The files with tests that CI leaves out, relative to the root. */
export const nightFiles = (root: string): string[] =>
  workspacePackages(root)
    .flatMap(({ folder }) => testFiles(folder))
    .filter((file) => isNightFile(file) || hasNightTag(file))
    .map((file) => relative(root, file));

/** The files of CI that are worth repeating with shifted seeds, by package: property tests, and fast tests that simulate or name a seed. */
export function seededFiles(root: string): Map<string, string[]> {
  const found = new Map<string, string[]>();
  for (const { folder } of workspacePackages(root)) {
    const files = testFiles(folder)
      .filter((file) => isSeeded(file))
      .map((file) => relative(root, file));
    if (files.length > 0) found.set(relative(root, folder), files);
  }
  return found;
}

function isSeeded(file: string): boolean {
  if (isNightFile(file)) return false;
  const text = readFileSync(file, 'utf8');
  if (/^import .* from 'fast-check'/m.test(text)) return true;
  return !/\.(?:node|system)\.test\.ts$/.test(file) && /seed|world|simulat|\brunFor\b/i.test(text);
}
