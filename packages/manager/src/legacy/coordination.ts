/** @packageDocumentation Re-exports `@cluster/leases`, and also accepts the names of 0.2. New programs import `@cluster/leases`. */
import type { Done } from '@cluster/core';
import {
  type ControllerContext,
  type ControlStore,
  Coordination as NodeCoordination,
  type CoordinationOptions as NodeCoordinationOptions,
  type FailoverWork,
  LeaseController,
  LeaseControllerCore,
  type LeaseControllerOptions,
  LeaseKeeper,
  type LeaseKeeperOptions,
  type LeaseTimings,
  leaseTimings,
  type OwnedCommitOptions,
  MemoryStore as MemoryControlStore,
  type PassReport,
  type Reconciler,
  RecordsView as ControlStoreView,
  type RecordsViewOptions as ControlStoreViewOptions,
} from '@cluster/leases';
import { withAlias, withCurrentNames, type WithOldNames } from './renamed.ts';

export * from '@cluster/leases';
export {
  /** @deprecated Use `ControlStore`. */
  type ControlStore as Coordinator,
  /** @deprecated Use `controllerRecord`. */
  controllerRecord as stewardRecord,
  /** @deprecated Use `LeaseControllerEffect`. */
  type LeaseControllerEffect as StewardEffect,
  /** @deprecated Use `LeaseControllerInput`. */
  type LeaseControllerInput as StewardInput,
  /** @deprecated Use `PassReport`. */
  type PassReport as DutyReport,
  /** @deprecated Use `nodeOfLease`. */
  nodeOfLease as nodeOfLife,
  /** @deprecated Use `LeaseNeed`. */
  type LeaseNeed as LifeNeed,
  /** @deprecated Use `NodeLease`. */
  type NodeLease as Life,
  /** @deprecated Use `NodeLeaseChange`. */
  type NodeLeaseChange as LifeChange,
  /** @deprecated Use `NodeLeaseRecord`. */
  type NodeLeaseRecord as LifeRecord,
  /** @deprecated Use `nodeLeaseRecord`. */
  nodeLeaseRecord as lifeRecord,
} from '@cluster/leases';
export { slotCount, type SlotRecord, slotRecord } from '@cluster/sessions';
export { type TransactionRecord, transactionRecord } from '@cluster/transactions';

/** @deprecated Use `LeaseTimings`. */
export interface LifeTimings extends LeaseTimings {
  /** Overrides `heartbeatMs`. */
  readonly beatMs?: number;
}

/** @deprecated Use `leaseTimings`. */
export const lifeTimings = (ttlMs?: number): Required<LifeTimings> =>
  withAlias(leaseTimings(ttlMs), 'beatMs', 'heartbeatMs');

const currentTimings = (timings: LifeTimings): LeaseTimings => ({
  ...timings,
  heartbeatMs: timings.beatMs ?? timings.heartbeatMs,
});

/** @deprecated Use `ControllerContext`. */
export interface Office extends ControllerContext {
  commit(
    commit: Parameters<ControllerContext['commit']>[0],
    done: Parameters<ControllerContext['commit']>[1],
    options?: OwnedCommitOptions & { readonly work?: readonly (FailoverWork | WithOldNames<FailoverWork>)[] },
  ): void;
}

const officeOf = (context: ControllerContext): Office => ({
  records: context.records,
  commit: (commit, done, { work = [], ...options } = {}) =>
    context.commit(commit, done, { ...options, work: work.map(withCurrentNames<FailoverWork>) }),
});

interface WithCoordinator {
  readonly coordinator: ControlStore;
}

/** @deprecated A `Reconciler` does this. */
export interface Duty extends Pick<Reconciler, 'step'> {
  scan(office: Office, done: Done<PassReport>): void;
}

const reconcilerOf = (duty: Duty): Reconciler => ({
  step: duty.step,
  reconcile: (context, done) => duty.scan(officeOf(context), done),
});

/** @deprecated Use `LeaseControllerCore`. */
export class StewardCore extends LeaseControllerCore {
  get office(): LeaseControllerCore['election'] {
    return this.election;
  }

  get answersBeats(): boolean {
    return this.answersHeartbeats;
  }
}

/** @deprecated Use `LeaseControllerOptions`. */
export interface StewardOptions
  extends Omit<LeaseControllerOptions, 'controlStore' | 'controllerCore'>, WithCoordinator {
  readonly stewardCore?: StewardCore | undefined;
}

/** @deprecated Use `LeaseController`. */
export class Steward extends LeaseController {
  constructor({ coordinator, stewardCore, ...options }: StewardOptions) {
    super({
      ...options,
      timings: currentTimings(options.timings),
      controlStore: coordinator,
      controllerCore: stewardCore,
    });
  }

  addDuty(duty: Duty): void {
    this.addReconciler(reconcilerOf(duty));
  }

  beat(life: string, done: Done<boolean>): void {
    this.heartbeat(life, done);
  }
}

/** @deprecated Use `LeaseKeeperOptions`. */
export interface LivesOptions
  extends Omit<LeaseKeeperOptions, 'controlStore' | 'heartbeat'>, WithCoordinator {
  readonly beat: LeaseKeeperOptions['heartbeat'];
}

/** @deprecated Use `LeaseKeeper`. */
export class Lives extends LeaseKeeper {
  constructor({ coordinator, beat, ...options }: LivesOptions) {
    super({
      ...options,
      timings: currentTimings(options.timings),
      controlStore: coordinator,
      heartbeat: beat,
    });
  }
}

/** @deprecated Import it from `@cluster/leases`. */
export interface RecordsViewOptions extends Omit<ControlStoreViewOptions, 'controlStore'>, WithCoordinator {}

/** @deprecated Import it from `@cluster/leases`. */
export class RecordsView extends ControlStoreView {
  constructor({ coordinator, ...options }: RecordsViewOptions) {
    super({ ...options, controlStore: coordinator });
  }
}

/** @deprecated Import it from `@cluster/leases`. */
export class MemoryStore extends MemoryControlStore {
  coordinator(): ControlStore {
    return this.controlStore();
  }
}

/** @deprecated Import it from `@cluster/leases`. */
export interface CoordinationOptions
  extends
    Omit<NodeCoordinationOptions, 'controlStore' | 'controllerCore' | 'onControllerUnable'>,
    WithCoordinator {
  readonly onStewardUnable?: () => void;
  readonly stewardCore?: StewardCore | undefined;
}

/** @deprecated Import it from `@cluster/leases`. */
export class Coordination extends NodeCoordination {
  constructor({
    coordinator,
    onStewardUnable = () => undefined,
    stewardCore,
    ...options
  }: CoordinationOptions) {
    super({
      ...options,
      timings: currentTimings(options.timings),
      controlStore: coordinator,
      controllerCore: stewardCore,
      onControllerUnable: onStewardUnable,
    });
  }

  get coordinator(): NodeCoordination['controlStore'] {
    return this.controlStore;
  }

  get life(): NodeCoordination['lease'] {
    return this.lease;
  }

  get steward(): NodeCoordination['controller'] {
    return this.controller;
  }

  addDuty(duty: Duty): void {
    this.addReconciler(reconcilerOf(duty));
  }
}
