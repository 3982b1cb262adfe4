/** The Raft groups of a run. A node may lead some groups and follow others, so the page shows one group at a time. */
import { signal } from '@preact/signals';
import type { TraceView } from '@cluster/core/support';

/** The core of a manager's main group, and of a standalone Raft with the default group ID. */
export const mainGroup = 'raft:0';

const groupCore =
  /^(?:raft|comparison|divergence|commandVersion|replicaProgress|move|deletion|generation|leaderGate|lineage|shardRecovery):(\d+)$/;

/** The group that a core belongs to, as the name of its Raft core; undefined for a core of the whole node. */
export function groupOf(core: string): string | undefined {
  const [, id] = groupCore.exec(core) ?? [];
  return id && `raft:${id}`;
}

export class Groups {
  /** Null: the user has not chosen one. */
  readonly chosen = signal<string | null>(null);
  /** By Raft core: the name that the trace gives its group, if any. */
  readonly #names = new Map<string, string | undefined>();

  /** Their Raft cores, ordered by group ID. */
  get all(): readonly string[] {
    return [...this.#names.keys()].toSorted((a, b) => a.localeCompare(b, 'en', { numeric: true }));
  }

  get areSeveral(): boolean {
    return this.#names.size > 1;
  }

  /** The Raft core of the group that is shown. */
  get selected(): string {
    const chosen = this.chosen.value;
    if (chosen !== null || !this.areSeveral || this.#names.has(mainGroup)) return chosen ?? mainGroup;
    return this.all[0] ?? mainGroup;
  }

  add(core: string, view: TraceView | undefined): void {
    if (!core.startsWith('raft:')) return;
    const name = view?.['group'];
    this.#names.set(core, typeof name === 'string' ? name : this.#names.get(core));
  }

  nameOf(group: string): string {
    return this.#names.get(group) ?? group.replace('raft:', 'group ');
  }

  /** The Raft core of a shard, by the name that users know it by. A counted shard `shard-3` has the group `shard 3`. */
  named(shard: string | undefined): string | undefined {
    const names = shard === undefined ? [] : [shard, `shard ${shard.replace(/^shard-/, '')}`];
    return this.all.find((group) => names.includes(this.nameOf(group)));
  }

  /** The name of a core's group, where the run has several; otherwise undefined. */
  labelOf(core: string): string | undefined {
    const group = this.areSeveral ? groupOf(core) : undefined;
    return group && this.nameOf(group);
  }

  /** Whether a core belongs to a group other than `shown`. */
  hides(core: string, shown = this.selected): boolean {
    return this.areSeveral && core !== shown && (groupOf(core) ?? shown) !== shown;
  }
}
