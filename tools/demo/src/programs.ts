/** The programs that the demo starts. */
import { join } from 'node:path';
import { bundleWithSql } from '@cluster/programs';

export type Programs = Readonly<Record<'node' | 'client' | 'worker', string>>;

const source = (name: string): string => join(import.meta.dirname, `${name}-program.ts`);

export const bundlePrograms = (outdir: string): Promise<Programs> =>
  bundleWithSql({
    programs: { node: source('node'), client: source('client') },
    outdir,
    minifiesIdentifiers: true,
  });
