/**
 * Keeps fencing tokens rising when a node moves to another control store: after a join, a new bootstrap, a reset or a restore. The node
 * remembers a bound on the tokens of the old store, and raises the era of the new one above it before it takes a lease there.
 */
import {
  type Clock,
  Driver,
  MachineCore,
  type MachineEffect,
  type Tracer,
  type WallClock,
} from '@cluster/core';
import type { FailureDetails } from '@cluster/core/support';
import type { ControlStore, Entry } from '../store/control-store.ts';
import { baselineFormat, formatRecord } from '../store/keys.ts';
import type { RecordsView } from '../store/records-view.ts';
import { type FencingFloorEvent, fencingFloorMachine } from './fencing-floor.machine.ts';
import { currentEra, eraAbove, tokenOf } from './fencing-tokens.ts';

export interface FencingFloorOptions {
  readonly nodeId: string;
  readonly clock: Clock;
  readonly wallClock: WallClock;
  readonly tracer: Tracer | undefined;
  readonly controlStore: ControlStore;
  readonly records: RecordsView;
  readonly randomId: () => string;
  readonly onBug: (error: unknown) => void;
}

type Effect = MachineEffect<typeof fencingFloorMachine>;
type Send = (event: FencingFloorEvent, details?: FailureDetails) => void;

/** The token that all later fencing tokens must exceed. */
export class FencingFloor {
  readonly #options: FencingFloorOptions;
  readonly #driver: Driver<FencingFloorEvent, Effect>;
  #floor = 0;
  #granted = 0;
  #isRaising = false;
  /** Numbers the effects, so that the late result of an earlier one is dropped. */
  #step = 0;
  #format: Entry | undefined;

  constructor(options: FencingFloorOptions) {
    this.#options = options;
    const { nodeId, clock, tracer, onBug } = options;
    const core = new MachineCore(fencingFloorMachine);
    this.#driver = new Driver({
      node: nodeId,
      name: 'fencing',
      completions: {
        ERA_READ: ['readEra'],
        WRITTEN: ['writeEra'],
        FAILED: [['readEra', 'writeEra']],
      },
      core,
      clock,
      tracer,
      onBug,
      execute: (effect) => this.#execute(effect),
      view: () => ({ state: core.state || 'settled', floor: this.#floor }),
    });
  }

  /** Whether the store may still grant tokens below the floor. */
  get isRaising(): boolean {
    return this.#isRaising;
  }

  /** A bound on all tokens that this node knows of; 0 if it has never read a control store that was in use. */
  get highest(): number {
    const { records } = this.#options;
    const format = records.isKnown ? records.get(formatRecord) : undefined;
    return Math.max(this.#floor, format ? tokenOf(currentEra(format.value), records.revision) : 0);
  }

  /** Notes a token that was granted here, which the view of the store may not show yet. */
  granted(token: number): void {
    this.#granted = Math.max(this.#granted, token);
  }

  /** Call it before the view is reloaded. @param wasAlone no other node has used the old store. */
  storeReplaced(wasAlone: boolean): void {
    this.raiseAbove(Math.max(this.#granted, wasAlone ? 0 : this.highest));
  }

  /** Makes the control store grant only higher tokens. It retries in the background. */
  raiseAbove(token: number): void {
    this.#floor = Math.max(this.#floor, token);
    if (this.#floor === 0) return;
    this.#isRaising = true;
    this.#driver.dispatch({ type: 'FLOOR_SET' });
  }

  stop(): void {
    this.#step++;
    this.#driver.stop();
  }

  #execute({ type }: Effect): void {
    const step = ++this.#step;
    const send: Send = (event, details) => {
      if (step === this.#step) this.#driver.dispatchWith(event, details);
    };
    switch (type) {
      case 'readEra':
        return this.#options.controlStore.read([formatRecord.key()], (outcome) => {
          if (step !== this.#step) return;
          if (!outcome.ok) return send({ type: 'FAILED' }, { error: outcome.error });
          [this.#format] = outcome.value.entries;
          send({ type: 'ERA_READ', era: this.#compareEra() });
        });
      case 'writeEra':
        return this.#writeEra(send);
      case 'resumeCallers':
        this.#isRaising = false;
    }
  }

  #compareEra(): 'sufficient' | 'low' {
    if (this.#format === undefined) return 'low';
    const format = formatRecord.tryDecode(this.#format);
    // A store with an unreadable format grants this node nothing.
    return format === undefined || currentEra(format) >= eraAbove(this.#floor) ? 'sufficient' : 'low';
  }

  #writeEra(send: Send): void {
    const { controlStore, randomId, wallClock } = this.#options;
    const era = eraAbove(this.#floor);
    const format = formatRecord.tryDecode(this.#format);
    const put = formatRecord.put(
      '',
      format === undefined
        ? {
            version: baselineFormat,
            era: Math.max(era, Math.floor(wallClock.nowMs() / 1000)),
            id: randomId(),
          }
        : { ...format, fenceEra: era },
    );
    const unchanged = { key: put.key, revision: this.#format?.revision ?? 0 };
    controlStore.commit({ if: [unchanged], put: [put], remove: [] }, (outcome) =>
      outcome.ok ? send({ type: 'WRITTEN' }) : send({ type: 'FAILED' }, { error: outcome.error }),
    );
  }
}
