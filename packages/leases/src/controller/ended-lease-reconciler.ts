import { pruneEndedLeases } from '../store/ended-leases.ts';
import type { Reconciler } from './reconciler.ts';

/** Removes the oldest ended leases. Each removal is a change, which triggers the next pass. */
export const endedLeaseReconciler: Reconciler = {
  step: 'load',
  reconcile: (context, done) => {
    const report = { ok: true, value: { left: new Set<string>() } } as const;
    const removal = pruneEndedLeases(context.records);
    if (removal === null) done(report);
    else context.commit(removal, (outcome) => done(outcome.ok ? report : outcome));
  },
};
