/** The status of a node in one word, which decides its colour. */
import type { TraceStep } from '@cluster/core';
import type { Silence } from './silences.ts';

export interface Status {
  /** The index of the step with which the status begins. */
  readonly index: number;
  /** `silent` while the run has no data of a real node. */
  readonly status: string;
  /** The wall-clock time of the last data of a silent node; absent before its first data. */
  readonly since?: number;
}

/** A node may lead some Raft groups and follow others. Its role in this one is shown, so that there is one leader. */
export const mainGroup = 'raft:0';

/** The statuses of one node over a run. */
export class StatusHistory {
  readonly changes: Status[] = [];
  #status = 'up';
  /** The core that decides the status; null while none has. */
  #deciding: string | null = null;
  /** By core: since when it is silent; null while it is not. */
  readonly #cores = new Map<string, number | null>();

  add(step: TraceStep, index: number): void {
    const { core, input } = step;
    if (core !== 'world') {
      this.#cores.set(core, null);
      const role = this.#deciding === mainGroup && core !== mainGroup ? undefined : roleAfter(step);
      if (role !== undefined) [this.#status, this.#deciding] = [role, core];
    } else if (input.type === 'SILENT') {
      const { cores = [], since = 0 } = input as Partial<Silence>;
      for (const silent of cores) this.#cores.set(silent, since);
    } else this.#status = statusAfter(input.type, this.#status);
    const since = this.#silentSince();
    const status = since === null ? this.#status : 'silent';
    if (status !== this.changes.at(-1)?.status)
      this.changes.push({ index, status, ...(since === null ? {} : { since }) });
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
  if (typeof view?.['role'] === 'string') return view['role'];
  const election = machines.findLast(({ machine }) => machine === 'office');
  // The lease controller confirms the other nodes' leases, and cleans up after them.
  if (election !== undefined) return election.to === 'serving' ? 'steward' : 'up';
  return machines.findLast(({ machine }) => machine === 'raft.role')?.to.split('.')[0];
}
