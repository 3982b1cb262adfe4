/** `pnpm sim placement`: whole production nodes that found, move, delete, back up and recover the replicas of shards. */
import { bundledKind } from '../cluster/bundled-kind.ts';
import type { BundledKind } from '../sim-kind.ts';

const mustHappen = ['append', 'read', 'transfer'];

export const placementWorld: BundledKind = bundledKind(
  { name: 'placement', mustHappen, bugs: [] },
  async () => {
    const { buildPlacement } = await import('./build.ts');
    return (await buildPlacement()).runPlacement;
  },
);
