/** `pnpm sim archive`: whole production nodes back up continuously to a faulty store, and every point is restored. */
import { bundledKind } from '../cluster/bundled-kind.ts';
import type { BundledKind } from '../sim-kind.ts';
import { archiveMutants } from './mutants.ts';

/** Each happens in about one seed of twenty or more often. */
const mustHappen = [
  ['append', 'transfer', 'once', 'nemesis', 'replica.promoted', 'clockBack', 'clockForward'],
  ['killUploader', 'pauseUploader', 'stopStore', 'restoreCluster'],
  ['put.lost', 'put.late', 'put.failedAfter', 'delete.ok'],
  ['point.oneCut', 'point.withLock', 'point.notOneCut', 'point.expired', 'point.onSideBranch', 'range.gap'],
].flat();

export const archiveWorld: BundledKind = bundledKind(
  { name: 'archive', mustHappen },
  archiveMutants,
  async (mutant) => (await import('./build.ts')).buildArchive(mutant),
);
