/** Bundles the simulation with the production sources, their simulated host, and optionally a planted bug. */
import { mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { fileURLToPath, pathToFileURL } from 'node:url';
import { bundle, type BundleOptions, sqliteDriver } from '@cluster/programs';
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

const source = (name: string): string => fileURLToPath(new URL(`../../src/cluster/${name}`, import.meta.url));

/**
 * The `cluster` command and `ClusterClient.connect()` bind Node's sockets and clocks. For their files: the imports to replace, each by a
 * module of `host/`.
 */
const substitutes: readonly (readonly [RegExp, Readonly<Record<string, string>>])[] = [
  [
    /packages\/(?:cli|manager|raft)\/src/,
    {
      '@cluster/core/node': 'core-node',
      '@cluster/core/node/support': 'core-node',
      'node:crypto': 'crypto',
      'node:timers/promises': 'timers-promises',
    },
  ],
  [/packages\/cli\/src/, { '@cluster/manager/node/support': 'manager-node' }],
  [/commands\/restart\.ts$/, { 'node:child_process': 'child-process' }],
  [/manager\/src\/node\/backup-file\.ts$/, { 'node:fs/promises': 'fs-promises' }],
  [
    /manager\/src\/node\/admin-(?:client|commands)\.ts$/,
    { 'node:http': 'admin-socket', 'node:readline': 'admin-socket', './data-socket.ts': 'admin-socket' },
  ],
  [
    /manager\/src\/node\/connect\.ts$/,
    {
      '@cluster/transport/node': 'client-network',
      './discover.ts': 'client-network',
      './tls.ts': 'client-network',
    },
  ],
];

/** `host/admin-socket.ts` needs this private function. */
const adminCommandsExported: Patch = {
  file: 'manager/src/node.ts',
  find: /$/,
  replace: "export { adminCommands } from './node/admin-commands.ts';",
};

const simulatedHost: Plugin = {
  name: 'simulated-host',
  setup: (build) => {
    // The commands import their code lazily, which must not read a file in virtual time.
    build.initialOptions.splitting = false;
    const filter = new RegExp(
      `^(?:${substitutes.flatMap(([, modules]) => Object.keys(modules)).join('|')})$`,
    );
    build.onResolve({ filter }, ({ path, importer }) => {
      const from = importer.replaceAll('\\', '/');
      const substitute = substitutes.find(([files, modules]) => files.test(from) && path in modules)?.[1][
        path
      ];
      return substitute === undefined ? null : { path: source(`host/${substitute}.ts`) };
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
export const buildCluster = (options: BuildOptions = {}): Promise<ClusterProgram> =>
  buildOnSimulatedHost(source('program.ts'), options);

/** Builds and loads any program whose nodes run on the simulated host. */
export async function buildOnSimulatedHost<Program>(
  entry: string,
  { patches = [], packagesOf }: BuildOptions,
): Promise<Program> {
  const outdir = mkdtempSync(join(tmpdir(), 'cluster-sim-'));
  try {
    const { cluster } = await bundle({
      programs: { cluster: entry },
      outdir,
      packagesOf,
      outside: sqliteDriver(),
      inject: [source('host/globals.ts')],
      plugins: [simulatedHost, patching([adminCommandsExported, ...patches])],
    });
    return (await import(pathToFileURL(cluster).href)) as Program;
  } finally {
    rmSync(outdir, { recursive: true });
  }
}
