/** The programs of a run, bundled from the sources. */
import { join } from 'node:path';
import { bundleWithSql } from '@cluster/programs';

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
