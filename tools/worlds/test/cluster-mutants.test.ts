/** The planted bugs are built only by `pnpm night`, so this finds a patch that a refactoring has left behind. */
import { existsSync, readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { expect, test } from 'vitest';
import { stresses } from '../src/archive/build.ts';
import { archiveMutants } from '../src/archive/mutants.ts';
import { clusterMutants } from '../src/cluster/mutants.ts';
import { synchronousFiles } from '../src/engine/build.ts';
import { engineMutants } from '../src/engine/mutants.ts';
import { placementMutants } from '../src/placement/mutants.ts';

const packages = fileURLToPath(new URL('../../../packages', import.meta.url));
const sources = readdirSync(packages).flatMap((name) => {
  const src = join(packages, name, 'src');
  if (!existsSync(src)) return [];
  return readdirSync(src, { recursive: true, encoding: 'utf8' }).map((path) => join(src, path));
});

test.each(
  Object.entries({
    ...clusterMutants,
    ...placementMutants,
    ...archiveMutants,
    ...engineMutants,
    synchronousFiles: { patches: synchronousFiles },
    stresses: { patches: stresses },
  }),
)('each patch of %s changes exactly one file', (_name, { patches }) => {
  for (const { file, find, replace } of patches) {
    const changed = sources
      .filter((path) => path.replaceAll('\\', '/').endsWith(file))
      .map((path) => readFileSync(path, 'utf8'))
      .filter((text) => text.replace(find, replace) !== text);
    expect(changed.length, `${String(find)} in ${file}`).toBe(1);
  }
});
