/** @packageDocumentation Re-exports `@cluster/transactions`, and also accepts the names of 0.2. */
import type { Done } from '@cluster/core';
import type { ControllerContext, PassReport } from '@cluster/leases';
import * as current from '@cluster/transactions';
import { withAlias, withCurrentNames, type WithOldNames } from './renamed.ts';

export * from '@cluster/transactions';
export {
  /** @deprecated Use `TransactionReconcilerOptions`. */
  type TransactionReconcilerOptions as FinishingDutyOptions,
} from '@cluster/transactions';

/** @deprecated Use `TransactionReconciler`. */
export class FinishingDuty extends current.TransactionReconciler {
  scan(office: ControllerContext, done: Done<PassReport>): void {
    this.reconcile(office, done);
  }
}

/** @deprecated Use the class from `@cluster/transactions`. */
export class ParticipationEngine extends current.ParticipationEngine {
  /** @deprecated Use `leaseEnded`. */
  lifeEnded(life: string): void {
    this.leaseEnded(life);
  }
}

/** @deprecated Use the class from `@cluster/transactions`. */
export class TransactionEngine extends current.TransactionEngine {
  constructor(options: current.TransactionEngineOptions | WithOldNames<current.TransactionEngineOptions>) {
    super(withCurrentNames<current.TransactionEngineOptions>(options));
  }
}

type IdParts = Parameters<typeof current.formatTransactionId>[0];

/** @deprecated Use the function from `@cluster/transactions`. */
export const formatTransactionId = (parts: IdParts | WithOldNames<IdParts>): string =>
  current.formatTransactionId(withCurrentNames<IdParts>(parts));

/** @deprecated Use the function from `@cluster/transactions`. */
export function parseTransactionId(id: string): (current.TransactionId & { readonly life: string }) | null {
  const parsed = current.parseTransactionId(id);
  return parsed && withAlias(parsed, 'life', 'lease');
}
