/** Planted bugs in the idempotency keys of an engine. Each patches the sources while they are bundled. */
import type { Patch } from '../cluster/build.ts';
import type { Mutant } from '../cluster/mutants.ts';
import { invariants } from './invariants.ts';
import type { Plan, Round } from './plan.ts';

const patch = (file: string, find: Patch['find'], replace: string): Patch[] => [
  { file: `engine-keys/${file}`, find, replace },
];

/** One action without other faults. */
export const planOf = (action: Round['action'], keysMax = 1_000_000): Partial<Plan> => ({
  isAged: true,
  limits: { retentionMs: 86_400_000, keysMax, resultBytesMax: 600 },
  rounds: [{ action, hasNemesis: false }],
});

export const engineMutants = {
  keysNotStored: {
    name: 'restart: the keys are only in memory',
    patches: patch('keyed-engine.ts', ', ...table.changes]', ']'),
    breaks: [invariants.exactlyOnce],
    plan: planOf('restartAll'),
  },
  keysNotInSnapshot: {
    name: 'snapshot: it has no keys',
    patches: patch('keyed-engine.ts', 'this.#table.toArray()', '[]'),
    breaks: [invariants.exactlyOnce],
    plan: planOf('wipeHost'),
  },
  batchNotSplit: {
    name: 'batch: a write does not see the key of an earlier one in its batch',
    patches: patch('keyed-engine.ts', 'executed.size > 0 &&', 'false &&'),
    breaks: [invariants.exactlyOnce],
    plan: planOf('work'),
  },
  oldestKeyEvicted: {
    name: 'bound: a full table drops a key that has not expired',
    patches: patch(
      'key-table.ts',
      'first.expiresAtMs < atMs',
      '(first.expiresAtMs < atMs || this.size >= 6)',
    ),
    breaks: [invariants.exactlyOnce],
    plan: planOf('work', 6),
  },
} satisfies Record<string, Mutant<Plan>>;
