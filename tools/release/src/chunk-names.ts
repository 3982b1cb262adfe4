/**
 * Names the files that the entries of a package share, after the modules in them. Users see these names in stack traces and patches, so a
 * name depends only on the imports between the modules of its own file: not on their code, their size or another file.
 */
import { posix } from 'node:path';

/** The modules of a chunk, each with the modules that it imports. Paths are relative to `src`, and have no extension. */
export type ChunkModules = ReadonlyMap<string, readonly string[]>;

/**
 * @returns the path of the main module, which imports the most of the others: `core/health-core`. If that is less than half of them, `-etc`
 * follows. A chunk that is mostly state machines is `machines` or `machines-etc`, in their common directory.
 */
export function chunkName(modules: ChunkModules): string {
  const paths = [...modules.keys()].toSorted();
  const machines = paths.filter((path) => path.endsWith('.machine'));
  if (machines.length > 1 && 2 * machines.length >= paths.length)
    return posix.join(
      commonDirectory(machines),
      machines.length < paths.length ? 'machines-etc' : 'machines',
    );
  const counts = paths.map((path) => reachableFrom(path, modules).size);
  const most = Math.max(...counts);
  return `${paths[counts.indexOf(most)]}${2 * most < paths.length ? '-etc' : ''}`;
}

function reachableFrom(start: string, modules: ChunkModules): ReadonlySet<string> {
  const reached = new Set([start]);
  for (const path of reached)
    for (const imported of modules.get(path) ?? []) if (modules.has(imported)) reached.add(imported);
  return reached;
}

function commonDirectory(paths: readonly string[]): string {
  let directory = posix.dirname(paths[0] as string);
  while (directory !== '.' && !paths.every((path) => path.startsWith(`${directory}/`)))
    directory = posix.dirname(directory);
  return directory;
}
