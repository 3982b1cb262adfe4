/**
 * @packageDocumentation Re-exports `@cluster/sessions`, also with the names of 0.2, and adds the replacement of nodes that serve sessions.
 */
import type { Reconciler } from '@cluster/leases';
import * as current from '@cluster/sessions';
import { withAlias, withCurrentNames, type WithOldNames } from './renamed.ts';

export * from '@cluster/sessions';
export {
  /** @deprecated Use `SlotReconcilerOptions`. */
  type SlotReconcilerOptions as DutyOptions,
} from '@cluster/sessions';
export {
  type LeftBehind,
  NodeReplacement,
  type NodeReplacementOptions,
} from '../data/sessions/node-replacement.ts';

/** @deprecated Use `sessionReconcilers`. */
export const sessionDuties = (
  options: current.SlotReconcilerOptions,
): readonly (Pick<Reconciler, 'step'> & { readonly scan: Reconciler['reconcile'] })[] =>
  current.sessionReconcilers(options).map((reconciler) => ({
    step: reconciler.step,
    scan: (office, done) => reconciler.reconcile(office, done),
  }));

/** @deprecated Use the class from `@cluster/sessions`. */
export class SessionEngine extends current.SessionEngine {
  constructor(options: current.SessionEngineOptions | WithOldNames<current.SessionEngineOptions>) {
    super(withCurrentNames<current.SessionEngineOptions>(options));
  }
}

/** @deprecated Use the function from `@cluster/sessions`. */
export const decodeCopies = (
  bytes: Uint8Array,
  nowSeconds: number,
): ReturnType<typeof current.decodeCopies> & { readonly life: string } =>
  withAlias(current.decodeCopies(bytes, nowSeconds), 'life', 'lease');
