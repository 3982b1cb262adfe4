/** The manager of a released commit and the current one, in the same form. */
import { join } from 'node:path';
import { fileURLToPath, pathToFileURL } from 'node:url';
import type * as Manager from '@cluster/manager/node';
import { bundle, packagesOf } from '@cluster/programs';

const packagesOfToday = fileURLToPath(new URL('../../../packages', import.meta.url));

/** @param folder where its sources and its bundle go. */
export const managerOf = async (commit: string, folder: string): Promise<typeof Manager> =>
  bundled(await packagesOf(commit, folder), join(folder, 'released'));

export const managerOfToday = (folder: string): Promise<typeof Manager> =>
  bundled(packagesOfToday, join(folder, 'today'));

/** Plain JavaScript: several times quicker to load than through a test's loader. */
async function bundled(packages: string, outdir: string): Promise<typeof Manager> {
  const programs = { manager: join(packages, 'manager', 'src', 'node.ts') };
  const { manager } = await bundle({ programs, outdir });
  return (await import(/* @vite-ignore */ pathToFileURL(manager).href)) as typeof Manager;
}
