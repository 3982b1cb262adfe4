/** Bundles the simulation with the production sources, their simulated host, and optionally a planted bug. */
import { mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { createRequire } from 'node:module';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { fileURLToPath, pathToFileURL } from 'node:url';
import { bundle, type BundleOptions } from '@cluster/programs';
import type * as program from './program.ts';

export type ClusterProgram = typeof program;

/** Replaces text in a source file. */
export interface Patch {
  /** The end of its path. */
  readonly file: string;
  readonly find: string | RegExp;
  readonly replace: string;
}

export interface BuildOptions extends Pick<BundleOptions<string>, 'packagesOf'> {
  readonly patches?: readonly Patch[];
}

type Plugin = NonNullable<BundleOptions<string>['plugins']>[number];

const driver = '@photostructure/sqlite';
const source = (name: string): string => fileURLToPath(new URL(`../../src/cluster/${name}`, import.meta.url));

const substitutes: Readonly<Record<string, string>> = {
  '@cluster/core/node': 'core-node',
  'node:crypto': 'crypto',
  'node:fs': 'fs',
  'node:fs/promises': 'fs-promises',
  'node:timers/promises': 'timers-promises',
  [driver]: 'sqlite',
};

const simulatedHost: Plugin = {
  name: 'simulated-host',
  setup: (build) => {
    const installed = dirname(createRequire(import.meta.url).resolve(`${driver}/package.json`));
    build.onResolve({ filter: /^(?:node:|@cluster\/core\/node$|@photostructure)/ }, ({ path, importer }) => {
      const substitute = /packages[\\/]sql[\\/]src/.test(importer) ? substitutes[path] : undefined;
      if (substitute !== undefined) return { path: source(`host/${substitute}.ts`) };
      // The native driver is loaded from where it is installed.
      return path === driver ? { path: join(installed, 'dist/index.mjs'), external: true } : null;
    });
  },
};

/** The build fails for a patch that no longer applies. */
const patching = (patches: readonly Patch[]): Plugin => ({
  name: 'planted-bug',
  setup: (build) => {
    const unapplied = new Set(patches);
    build.onLoad({ filter: /\.ts$/ }, ({ path }) => {
      const own = patches.filter(({ file }) => path.replaceAll('\\', '/').endsWith(file));
      if (own.length === 0) return null;
      let contents = readFileSync(path, 'utf8');
      for (const patch of own) {
        const patched = contents.replace(patch.find, patch.replace);
        if (patched !== contents) unapplied.delete(patch);
        contents = patched;
      }
      return { contents, loader: 'ts' };
    });
    build.onEnd(() => ({
      errors: [...unapplied].map(({ file, find }) => ({ text: `${file} does not contain ${String(find)}` })),
    }));
  },
});

/** Builds and loads the simulation, which takes about a second. */
export async function buildCluster({ patches = [], packagesOf }: BuildOptions = {}): Promise<ClusterProgram> {
  const outdir = mkdtempSync(join(tmpdir(), 'cluster-sim-'));
  try {
    const { cluster } = await bundle({
      programs: { cluster: source('program.ts') },
      outdir,
      packagesOf,
      inject: [source('host/globals.ts')],
      plugins: [simulatedHost, patching(patches)],
    });
    return (await import(pathToFileURL(cluster).href)) as ClusterProgram;
  } finally {
    rmSync(outdir, { recursive: true });
  }
}
