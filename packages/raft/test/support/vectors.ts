import { existsSync } from 'node:fs';
import { fileURLToPath } from 'node:url';

/**
 * The directory of some test vectors of etcd-io/raft, or null. They are not part of this repository, but lie beside it. If they are
 * missing, their tests are skipped, which is counted with all other skips and reported here.
 */
export function vectorFolder(name: string): string | null {
  const folder = fileURLToPath(
    new URL(`../../../../../shared/conformance/etcd-raft/${name}/`, import.meta.url),
  );
  if (existsSync(folder)) return folder;
  console.warn(`the vectors of etcd-io/raft are not in ${folder}: their tests are skipped`);
  return null;
}
