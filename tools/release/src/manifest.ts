/** The parts of a package's manifest that a release reads and writes. */
export interface Manifest {
  readonly name: string;
  readonly version: string;
  readonly description?: string;
  readonly license?: string;
  readonly type?: string;
  readonly sideEffects?: boolean | readonly string[];
  readonly bin?: Readonly<Record<string, string>>;
  /** A command that only the release writes. */
  readonly publishConfig?: Pick<Manifest, 'bin'>;
  readonly files?: readonly string[];
  readonly exports: Readonly<Record<string, string | Readonly<Record<string, string>>>>;
  readonly dependencies?: Readonly<Record<string, string>>;
  readonly peerDependencies?: Readonly<Record<string, string>>;
  readonly peerDependenciesMeta?: Readonly<Record<string, { readonly optional: boolean }>>;
  readonly engines?: Readonly<Record<string, string>>;
}

/** Where all our packages are. */
export const scope = '@cluster/';

/** A dependency in the repository, and a copy inside the published package: see `vendor-binding.ts`. */
export const vendoredBinding = '@photostructure/sqlite';

/** Where the bundled packages find zod. A copy in each of them would take 10 MiB more. */
export const sharedZod = { owner: '@cluster/core', entry: './zod', path: '@cluster/core/zod' } as const;

/** Only this repository's own tools read its TypeScript sources; an installed package has the compiled code. */
const sourceCondition = '@cluster/source';

/** The manifest as it is published: no scripts, no way into the sources but the source maps. */
export function publishedManifest(manifest: Manifest): Manifest {
  const { name, version, description, license, type, sideEffects, files, engines } = manifest;
  const { bin } = manifest.publishConfig ?? manifest;
  const { peerDependencies, peerDependenciesMeta } = manifest;
  const dependencies = manifest.dependencies && { ...manifest.dependencies, [vendoredBinding]: undefined };
  const exports = Object.fromEntries(
    Object.entries(manifest.exports)
      .map(([path, target]) => [path, withoutSource(target)] as const)
      // Shared test helpers have only a source condition.
      .filter(([, target]) => Object.keys(target).length > 0),
  );
  const fields = {
    name,
    version,
    description,
    license,
    bin,
    type,
    sideEffects,
    files,
    exports,
    dependencies,
    peerDependencies,
    peerDependenciesMeta,
    engines,
  };
  return JSON.parse(JSON.stringify(fields)) as Manifest;
}

/**
 * The manifest of a package that is installed beside its siblings. They are peers: so all share one copy, and pnpm takes the files that it
 * was given. It would ask a registry for the dependencies of a file.
 */
export function withPeers(manifest: Manifest): Manifest {
  const entries = Object.entries(manifest.dependencies ?? {});
  const isSibling = ([name]: readonly [string, string]): boolean => name.startsWith(scope);
  return {
    ...manifest,
    dependencies: Object.fromEntries(entries.filter((entry) => !isSibling(entry))),
    peerDependencies: { ...manifest.peerDependencies, ...Object.fromEntries(entries.filter(isSibling)) },
  };
}

function withoutSource(target: Manifest['exports'][string]): Manifest['exports'][string] {
  if (typeof target === 'string') return target;
  return Object.fromEntries(Object.entries(target).filter(([condition]) => condition !== sourceCondition));
}
