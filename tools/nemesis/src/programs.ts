/** The programs of a run, bundled from the sources. */
import { mkdir } from 'node:fs/promises';
import { join } from 'node:path';
import { bundleWithSql, packagesOf } from '@cluster/programs';

const source = (name: string): string => join(import.meta.dirname, `${name}-program.ts`);

const programs = {
  node: source('programs/node'),
  client: source('programs/client'),
  manager: source('managers/node'),
  sessionClients: source('managers/client'),
  sqlClient: source('managers/sql-client'),
  sqlNode: source('sql/node'),
  overloadNode: source('overload/node'),
  checkHistory: source('programs/check-history'),
};

export type Programs = Readonly<typeof programs>;

export const bundlePrograms = (outdir: string): Promise<Programs> => bundleWithSql({ programs, outdir });

/** The commit of release 0.10. */
export const lastRelease = 'ff97d8145';

/** The SQL node with the packages of the last release. */
export async function bundleReleasedNode(directory: string): Promise<string> {
  await mkdir(directory);
  const root = await packagesOf(lastRelease, directory);
  const { sqlNode } = await bundleWithSql({
    programs: { sqlNode: programs.sqlNode },
    outdir: join(directory, 'programs'),
    packagesOf: { root, importer: join(root, 'cli') },
  });
  return sqlNode;
}
