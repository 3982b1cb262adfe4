/**
 * Controls a simulated run for a scenario: it waits until something has happened, and then causes faults. The result is
 * a run like any other, with its faults as data. Scenarios wait for events and not for fixed times, so that they still
 * show the same when a protocol has changed.
 */
import type { Fault } from '@cluster/sim';
import type { WatchedRun, LabSpec } from '@cluster/worlds/lab';
import { openRun } from '../simulator.ts';
import { OpenRun } from './open-run.ts';
import { happeningOf } from './titles.ts';

export class Director {
  readonly run: OpenRun;
  readonly #live: WatchedRun;

  constructor(title: string, spec: LabSpec) {
    this.#live = openRun(spec);
    this.run = new OpenRun(title, this.#live);
  }

  /** Gives what follows a name, which the page shows on its overview. */
  chapter(name: string): void {
    this.run.chapters = [...this.run.chapters, { atMs: this.nowMs, name }];
  }

  get nodes(): readonly string[] {
    return this.run.log.nodes;
  }

  get nowMs(): number {
    return this.#live.nowMs;
  }

  /** The nodes that currently have a status, e.g. `leader`. */
  with(status: string): readonly string[] {
    const { log } = this.run;
    return log.nodes.filter((node) => log.statusesOf(node).at(-1)?.status === status);
  }

  get leader(): string | undefined {
    return this.with('leader')[0];
  }

  /** The node of the latest step, if one of its machines has entered this state in that step. */
  nodeWhere(machine: string, state: string): string | undefined {
    const latest = this.run.log.steps.at(-1);
    return latest?.machines.some((one) => one.machine === machine && one.to === state) === true
      ? latest.node
      : undefined;
  }

  /** The latest number of this name in the views of a node; 0 before there is one. */
  figure(node: string, name: string): number {
    const step = this.run.log.steps.findLast((one) => one.node === node && one.view?.[name] !== undefined);
    return Number(step?.view?.[name] ?? 0);
  }

  /** Runs until the condition holds. @returns false when the time is over before that. */
  until(holds: () => boolean, withinMs = 10_000): boolean {
    const endMs = this.nowMs + withinMs;
    while (!holds()) {
      if (this.#live.isOver || this.nowMs >= endMs) return false;
      this.run.step(endMs);
    }
    return true;
  }

  pass(ms: number): void {
    this.run.advance(this.nowMs + ms);
  }

  do(...faults: readonly Fault[]): void {
    for (const fault of faults) this.chapter(happeningOf({ ...fault, type: `FAULT_${fault.type}` }));
    this.run.choose(...faults);
  }
}
