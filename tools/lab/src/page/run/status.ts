/** The status of a node in one word, which decides its colour. */
import type { TraceStep } from '@cluster/core';
import { missedBy } from './gaps.ts';
import type { Silence } from './silences.ts';

export interface Status {
  /** The index of the step with which the status begins. */
  readonly index: number;
  /** `silent` while the run has no data of a real node. */
  readonly status: string;
  /** The wall-clock time of the last data of a silent node; absent before its first data. */
  readonly since?: number;
  /** How long a real node stalls from here on. */
  readonly stallMs?: number;
}

/** The statuses of one node over a run. */
export class StatusHistory {
  readonly changes: Status[] = [];
  /** The Raft core whose role has precedence over that of any other core. */
  readonly #group: string;
  #status = 'up';
  /** The core that decides the status; null while none has. */
  #deciding: string | null = null;
  /** By core: since when it is silent; null while it is not. */
  readonly #cores = new Map<string, number | null>();

  constructor(group: string) {
    this.#group = group;
  }

  add(step: TraceStep, index: number): void {
    const { core, input } = step;
    // Nothing is known yet of a node whose first steps are missing.
    if (this.#cores.size === 0 && missedBy(step) !== undefined) return;
    if (core !== 'world') {
      this.#cores.set(core, null);
      const role = this.#deciding === this.#group && core !== this.#group ? undefined : roleAfter(step);
      if (role !== undefined) [this.#status, this.#deciding] = [role, core];
    } else if (input.type === 'SILENT') {
      const { cores = [], since = 0 } = input as Partial<Silence>;
      for (const silent of cores) this.#cores.set(silent, since);
    } else this.#status = statusAfter(input.type, this.#status);
    const since = this.#silentSince();
    const status = since === null ? this.#status : 'silent';
    if (status === this.changes.at(-1)?.status) return;
    const { ms } = input as { readonly ms?: unknown };
    if (since !== null) this.changes.push({ index, status, since });
    else if (input.type === 'PAUSED' && typeof ms === 'number')
      this.changes.push({ index, status, stallMs: ms });
    else this.changes.push({ index, status });
  }

  /** A node is silent if the core that decides its status is. Without such a core, all of its cores must be. */
  #silentSince(): number | null {
    if (this.#deciding !== null) return this.#cores.get(this.#deciding) ?? null;
    let latest: number | null = null;
    for (const since of this.#cores.values()) {
      if (since === null) return null;
      latest = Math.max(latest ?? since, since);
    }
    return latest;
  }
}

/** The status after something has happened to the whole node. */
function statusAfter(happening: string, before: string): string {
  if (happening === 'CRASHED' || happening === 'STOPPED') return 'down';
  if (happening === 'STARTED') return 'up';
  if (happening === 'PAUSED' || happening === 'BLOCKED') return `frozen ${before}`;
  if (happening === 'RESUMED' || happening === 'UNBLOCKED') return before.replace(/^(frozen )+/, '');
  return before;
}

/** The role that a step shows; undefined if it shows none. */
function roleAfter({ view, machines }: TraceStep): string | undefined {
  // The view of a failed replica keeps its last role.
  if (machines.some(({ machine, to }) => machine === 'raft.role' && to === 'failed')) return 'failed';
  if (typeof view?.['role'] === 'string') return view['role'];
  const election = machines.findLast(({ machine }) => machine === 'leases.election');
  // The lease controller confirms the other nodes' leases, and cleans up after them.
  if (election !== undefined) return election.to === 'serving' ? 'leaseController' : 'up';
  return machines.findLast(({ machine }) => machine === 'raft.role')?.to.split('.')[0];
}
