/** `pnpm sim placement`: whole production nodes that found, move, delete, back up and recover the replicas of shards. */
import { bundledKind } from '../cluster/bundled-kind.ts';
import type { BundledKind } from '../sim-kind.ts';
import { placementMutants } from './mutants.ts';

/** Each happens in about one seed of twenty or more often. The report also counts the rarer events. */
const mustHappen = [
  [
    'append',
    'read',
    'transfer',
    'client.query',
    'nemesis',
    'grow',
    'drain',
    'loseHost',
    'returnLate',
    'wipeHost',
    'setNumber',
  ],
  ['cluster backup', 'loseShard'],
  ['opened', 'founded', 'staged', 'promoted', 'removed', 'closed', 'tombstone', 'filesRemoved'].flatMap(
    (step) => [`replica.${step}`, `faultAt.${step}`],
  ),
  ['replica.snapshotInstalled'],
].flat();

export const placementWorld: BundledKind = bundledKind(
  { name: 'placement', mustHappen, bugs: Object.keys(placementMutants) },
  async (bug) => {
    const mutant = placementMutants[bug ?? ''];
    const { buildPlacement } = await import('./build.ts');
    const { drawPlan, runPlacement } = await buildPlacement(mutant);
    return (seed, trace) => runPlacement(seed, trace, { ...drawPlan(seed), ...mutant?.plan });
  },
);
