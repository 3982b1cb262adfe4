/**
 * Keeps urgent requests from probing. A probe is one of the caller's own requests, sent to an endpoint that probably still fails, so an
 * urgent request leaves a due probe to the other traffic.
 *
 * There may be no other traffic, or none that can go to that endpoint. So the deferral ends when no probe has had a result for
 * `ejection.baseMs`, and the endpoint recovers that much later.
 */
import type { BalancerConfig } from '../config.ts';
import type { EndpointTable } from './endpoint-table.ts';
import { SlotList } from './strategy.ts';

/** Its lasting state is the column `probeDeferredUntilMs`. */
export class ProbeDeferral {
  readonly #table: EndpointTable;
  readonly #config: BalancerConfig['ejection'];
  /** The endpoints whose probes the current pick has deferred. */
  readonly #deferred = new SlotList();
  #isActive = false;

  constructor(table: EndpointTable, config: BalancerConfig['ejection']) {
    this.#table = table;
    this.#config = config;
  }

  /** Whether the current pick defers probes. */
  get isActive(): boolean {
    return this.#isActive;
  }

  /** Begins a pick, or an explanation. @param isActive it is urgent, and has a healthy candidate. */
  begin(isActive: boolean): void {
    this.#isActive = isActive;
    this.#deferred.clear();
  }

  /** Whether the current pick leaves this due probe to other requests. */
  defers(slot: number, nowMs: number): boolean {
    if (!this.#isActive) return false;
    const untilMs = this.#table.columns.probeDeferredUntilMs[slot] as number;
    if (untilMs !== 0 && nowMs >= untilMs) return false;
    this.#deferred.add(slot);
    return true;
  }

  hasDeferred(slot: number | undefined): boolean {
    return this.#isActive && slot !== undefined && this.#deferred.slots().includes(slot);
  }

  /** Records the current pick. An explanation is not recorded. @param probed the endpoint that it probes, or -1. */
  commit(probed: number, nowMs: number): void {
    const { probeDeferredUntilMs } = this.#table.columns;
    for (const slot of this.#deferred.slots()) probeDeferredUntilMs[slot] ||= nowMs + this.#config.baseMs;
    // Even if this probe gets no result, the next urgent request is not spent too.
    if (probed !== -1) this.reset(probed);
  }

  /** Call it when a probe has had a result, or when the endpoint needs none. */
  reset(slot: number): void {
    this.#table.columns.probeDeferredUntilMs[slot] = 0;
  }
}
