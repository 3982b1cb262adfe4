/** The releases from which a cluster can be upgraded, and their packages in the same form as the current ones. */
import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath, pathToFileURL } from 'node:url';
import type * as Manager from '@cluster/manager/node';
import { bundle, bundleWithSql, packagesOf, previousBinding } from '@cluster/programs';
import type * as Raft from '@cluster/raft/node';
import type * as Sql from '@cluster/sql';
import type * as SqlServer from '@cluster/sql/server';

export interface Release {
  readonly version: string;
  readonly commit: string;
  /** Its SQLite binding. Null: it has neither the SQL database nor sessions. */
  readonly binding: 'previous' | 'current' | null;
}

/** Oldest first. */
export const releases: readonly Release[] = [
  { version: '0.1', commit: 'fa4ca10', binding: null },
  { version: '0.2', commit: '898edb0', binding: 'previous' },
  { version: '0.3', commit: '7623203e', binding: 'previous' },
  // It has the version 0.3.0, and the control messages of 0.4 except the extended ones.
  { version: '0.4 preview', commit: '4c23fe74', binding: 'previous' },
  { version: '0.4', commit: '20293cd4', binding: 'previous' },
  { version: '0.5', commit: '9b256300', binding: 'current' },
  { version: '0.6', commit: '7ce9fdcd', binding: 'current' },
  { version: '0.7', commit: 'cc24f555', binding: 'current' },
  { version: '0.8', commit: '4cad956a', binding: 'current' },
  { version: '0.9', commit: '445692a0', binding: 'current' },
  { version: '0.10', commit: 'ff97d8145', binding: 'current' },
];

export type Packages = typeof Manager &
  Pick<typeof Raft, 'startRaft'> &
  Partial<Pick<typeof Sql, 'sqlite'> & Pick<typeof SqlServer, 'serveSql'>>;

const currentSources = fileURLToPath(new URL('../../../packages', import.meta.url));

/** @param directory where its sources and its bundle go. */
export const releasedPackages = async ({ commit, binding }: Release, directory: string): Promise<Packages> =>
  bundled(await packagesOf(commit, directory), join(directory, 'released'), binding);

export const currentPackages = (directory: string): Promise<Packages> =>
  bundled(currentSources, join(directory, 'current'), 'current');

const load = <Module>(path: string): Promise<Module> => import(/* @vite-ignore */ pathToFileURL(path).href);

/** Plain JavaScript: several times quicker to load than through a test's loader. */
async function bundled(root: string, outdir: string, binding: Release['binding']): Promise<Packages> {
  const programs = { manager: join(root, 'manager/src/node.ts'), raft: join(root, 'raft/src/node.ts') };
  const withoutSql = async (paths: typeof programs): Promise<Packages> => ({
    ...(await load<typeof Manager>(paths.manager)),
    startRaft: (await load<typeof Raft>(paths.raft)).startRaft,
  });
  if (binding === null) return withoutSql(await bundle({ programs, outdir }));
  const [sql, server] = [join(root, 'sql/src/node.ts'), join(root, 'sql/src/node/server.ts')];
  const paths = await bundleWithSql(
    {
      // The first releases with SQL have no server.
      programs: { ...programs, sql, server: existsSync(server) ? server : sql },
      outdir,
      packagesOf: { root, importer: join(root, 'sql') },
    },
    binding === 'previous' ? previousBinding : undefined,
  );
  const { sqlite } = await load<typeof Sql>(paths.sql);
  const { serveSql } = await load<typeof SqlServer>(paths.server);
  return { ...(await withoutSql(paths)), sqlite, serveSql };
}
