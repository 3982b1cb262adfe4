/** Node takes half a second to load five hundred modules, so the packages have their code in a few files. */
import { cpSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { dirname, join, sep } from 'node:path';
import { fileURLToPath } from 'node:url';
import { build, type Plugin } from 'esbuild';
import type { Manifest } from './manifest.ts';

interface BundleOptions {
  /** Whether a compiled file stays as it is. */
  readonly isLeft?: (path: string) => boolean;
  readonly zod?: Plugin;
}

/** The database finds the program of its threads beside itself, so it keeps a file for each module. */
export const unbundled = 'sql';

/** The compiled files of a folder, with their types. */
export const compiledFiles = (folder: string): string[] =>
  readdirSync(folder, { recursive: true, encoding: 'utf8' })
    .filter((path) => `${sep}${path}`.includes(`${sep}dist${sep}`) && /\.(js|d\.ts)$/.test(path))
    .map((path) => join(folder, path));

/**
 * Puts the used part of zod into the bundle: loading all of its eighty modules takes longer than loading ours. Its licence
 * goes with it. Other packages stay dependencies.
 */
const withZod: Plugin = {
  name: 'with-zod',
  setup(esbuild) {
    const entry = fileURLToPath(import.meta.resolve('zod'));
    esbuild.onResolve({ filter: /^zod$/ }, () => ({ path: entry, sideEffects: false }));
    esbuild.onLoad({ filter: /[\\/]zod[\\/]index\.js$/ }, ({ path }) => {
      const licence = readFileSync(join(dirname(path), 'LICENSE'), 'utf8');
      return { contents: `/*! zod\n${licence}*/\n${readFileSync(path, 'utf8')}` };
    });
  },
};

/** Where single packages find zod. A copy in each of them would take 10 MiB more. */
const sharedZod = { owner: '@cluster/core', entry: './zod', path: '@cluster/core/zod' } as const;

const withSharedZod: Plugin = {
  name: 'with-shared-zod',
  setup: (esbuild) =>
    esbuild.onResolve({ filter: /^zod$/ }, () => ({ path: sharedZod.path, external: true })),
};

/**
 * Bundles a package that is installed beside its siblings.
 * @param zodNames what all packages use of zod.
 * @returns its manifest, with the entries that it has now.
 */
export async function bundleSingle(
  folder: string,
  manifest: Manifest,
  zodNames: readonly string[],
): Promise<Manifest> {
  if (manifest.name !== sharedZod.owner) {
    await bundle(folder, 'dist', manifest, { zod: withSharedZod });
    return manifest;
  }
  const entry = { types: './dist/zod.d.ts', default: './dist/zod.js' };
  for (const file of Object.values(entry))
    writeFileSync(join(folder, file), `export { ${zodNames.join(', ')} } from 'zod';\n`);
  const withEntry = { ...manifest, exports: { ...manifest.exports, [sharedZod.entry]: entry } };
  await bundle(folder, 'dist', withEntry);
  return withEntry;
}

/** What the compiled files of these packages use of zod. */
export async function zodNamesIn(folders: readonly string[]): Promise<readonly string[]> {
  const files = folders.flatMap(compiledFiles).filter((path) => path.endsWith('.js'));
  const uses = files.flatMap((file) => readFileSync(file, 'utf8').match(/(?<=\bz\s*\.)\w+/g) ?? []);
  const used = new Set(uses);
  return Object.keys(await import('zod')).filter((name) => used.has(name));
}

/**
 * Puts the code behind the entries of a package into a few files, in place of one for each module. Types stay as they are.
 * @param folder the package.
 * @param inside the folder in it that holds all code.
 */
export async function bundle(
  folder: string,
  inside: 'dist' | 'packages',
  { bin = {}, exports }: Pick<Manifest, 'bin' | 'exports'>,
  { isLeft = () => false, zod = withZod }: BundleOptions = {},
): Promise<void> {
  const entries = Object.values(exports)
    .flatMap((entry) => (typeof entry === 'string' ? [] : [entry['default'] as string]))
    .concat(Object.values(bin))
    .map((path) => join(folder, path))
    .filter((path) => !isLeft(path));
  const modules = compiledFiles(folder).filter((path) => path.endsWith('.js') && !isLeft(path));
  const outdir = join(folder, 'bundled');
  await build({
    entryPoints: entries,
    outdir,
    outbase: join(folder, inside),
    chunkNames: 'shared/[hash]',
    bundle: true,
    splitting: true,
    packages: 'external',
    plugins: [zod],
    format: 'esm',
    platform: 'node',
    target: 'node20',
    // V8 keeps the source in its heap, with two bytes a character if a comment has one beyond Latin-1.
    minifyWhitespace: true,
    lineLimit: 160,
    sourcemap: true,
    sourcesContent: false,
    logLevel: 'error',
  });
  for (const file of modules) for (const one of [file, `${file}.map`]) rmSync(one, { force: true });
  cpSync(outdir, join(folder, inside), { recursive: true });
  rmSync(outdir, { recursive: true });
}
