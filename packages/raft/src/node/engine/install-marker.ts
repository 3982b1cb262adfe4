/** An empty file beside the engine's directory. It exists durably for as long as the engine may hold part of a snapshot. */
import { readdir, rm, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { fileDisk } from '@cluster/core/node';
import { toPromise } from '@cluster/core/support';
import { storageFailed } from '../../errors.ts';

const name = 'engine.installing';

export const hasInstallMarker = async (dir: string): Promise<boolean> => (await readdir(dir)).includes(name);

export async function setInstallMarker(dir: string, isInstalling: boolean): Promise<void> {
  const path = join(dir, name);
  try {
    await (isInstalling ? writeFile(path, '', { mode: 0o600, flush: true }) : rm(path));
    await toPromise<void>((done) => fileDisk(dir).syncDirectory('', done));
  } catch (error) {
    throw storageFailed(`Cannot update ${path}`, error);
  }
}
