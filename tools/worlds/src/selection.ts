import type { ScriptedFault, World } from '@cluster/sim';

/**
 * Selects some of the faults of a run by their number, in the order in which they are scheduled; null: all. `calm` does
 * not count as a fault.
 */
export class Selection {
  readonly chosen: ReadonlySet<number> | null;
  /** With their times since the beginning of the run. */
  readonly kept: ScriptedFault[] = [];
  /** The number of each kept fault. */
  readonly numbers: number[] = [];
  offered = 0;

  constructor(chosen: ReadonlySet<number> | null) {
    this.chosen = chosen;
  }

  attach(world: World): void {
    world.editScripts((script) => script.filter((fault) => this.#keeps(fault, world.nowMs)));
  }

  #keeps(fault: ScriptedFault, nowMs: number): boolean {
    if (fault.type === 'calm') return true;
    const number = this.offered++;
    if (this.chosen?.has(number) === false) return false;
    this.kept.push({ ...fault, atMs: nowMs + fault.atMs });
    this.numbers.push(number);
    return true;
  }
}
