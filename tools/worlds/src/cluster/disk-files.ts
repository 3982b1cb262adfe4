/** Copies between simulated disks and the real directories on which the offline commands work. */
import { mkdirSync, readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { dirname, join, relative } from 'node:path';
import type { World } from '@cluster/sim';

type Disk = ReturnType<World['diskOf']>;

export function loadDisk(disk: Disk, directory: string): void {
  const files = readdirSync(directory, { recursive: true, withFileTypes: true }).filter((one) =>
    one.isFile(),
  );
  for (const path of files.map(({ name, parentPath }) => join(parentPath, name)).toSorted())
    disk.writeFile(relative(directory, path), readFileSync(path));
}

export function saveDisk(disk: Disk, directory: string): void {
  for (const [path, bytes] of disk.readFiles()) {
    mkdirSync(dirname(join(directory, path)), { recursive: true });
    writeFileSync(join(directory, path), bytes);
  }
}
