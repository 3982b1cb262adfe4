/** `pnpm sim engine`: whole production nodes replicate storage engines, and their callers retry writes with idempotency keys. */
import { bundledKind } from '../cluster/bundled-kind.ts';
import type { BundledKind } from '../sim-kind.ts';
import { engineMutants } from './mutants.ts';

/** Each happens in about one seed of four or more often. */
const mustHappen = [
  ['nemesis', 'restartAll', 'wipeHost', 'drain', 'write.retried', 'key.expired', 'UNLUCKY'],
  ['MANAGER_IDEMPOTENCY_KEY_REUSED', 'MANAGER_IDEMPOTENCY_KEYS_FULL', 'MANAGER_IDEMPOTENCY_RESULT_EVICTED'],
].flat();

export const engineWorld: BundledKind = bundledKind(
  { name: 'engine', mustHappen },
  engineMutants,
  async (mutant) => (await import('./build.ts')).buildEngine(mutant),
);
