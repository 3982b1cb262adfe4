/**
 * The wait queue of each lock that this node holds, waits for or watches. A queue is read from the control store only
 * when it may have changed, so a lock costs nothing on nodes that do not use it.
 */
import type { Clock, Outcome } from '@cluster/core';
import type { Cancellable, ControlStore, Snapshot } from '../store/control-store.ts';
import { claimRecord, formatRecord, nodeLeaseRecord, nodeOfLease } from '../store/keys.ts';
import type { RecordsView } from '../store/records-view.ts';

/** A valid claim in a lock's wait queue: its node lease has not ended. */
export interface Place {
  /** The lease of the node that has made the claim. */
  readonly by: string;
  /** Fencing token: increases with each claim on this lock. */
  readonly fence: number;
}

/** A snapshot of a lock's wait queue. */
export interface Line {
  /** The control store revision of this snapshot. */
  readonly revision: number;
  /** Claims by record key, oldest first. The first one holds the lock. */
  readonly places: ReadonlyMap<string, Place>;
  /** Keys of claims whose nodes have lost their leases. */
  readonly ended: readonly string[];
}

export interface LockQueuesOptions {
  readonly clock: Clock;
  readonly controlStore: Pick<ControlStore, 'read'>;
  readonly records: RecordsView;
}

interface Followed {
  readonly listeners: Set<(queue: Line) => void>;
  queue: Line | null;
  isReading: boolean;
  isOutdated: boolean;
}

const pauseMs = 200;
/** Revisions begin anew with new records, and eras rise by one each second. No store makes so many commits in a second. */
const revisionsPerEra = 2 ** 20;

/** The records that tell the queue of a name, all at one revision. */
const spansOf = (name: string): string[] => [
  claimRecord.key(`${encodeName(name)}/`),
  nodeLeaseRecord.prefix,
  formatRecord.key(),
];

/** A slash would end the name within a key. */
export const encodeName = (name: string): string => name.replace(/[%/]/g, encodeURIComponent);

/** Reads the queue of a name once. */
export function readQueue(
  controlStore: Pick<ControlStore, 'read'>,
  name: string,
  done: (outcome: Outcome<Line>) => void,
): void {
  controlStore.read(spansOf(name), (outcome) =>
    done(outcome.ok ? { ok: true, value: queueIn(outcome.value) } : outcome),
  );
}

/** The wait queues that this node watches. */
export class LockQueues {
  readonly #options: LockQueuesOptions;
  readonly #followed = new Map<string, Followed>();
  readonly #watch: Cancellable;
  #isStopped = false;

  constructor(options: LockQueuesOptions) {
    this.#options = options;
    this.#watch = options.records.onChange((keys) => this.#recordsChanged(keys));
  }

  /** Calls the listener with the queue as it is, and whenever it may have changed. */
  follow(name: string, listener: (queue: Line) => void): Cancellable {
    const followed: Followed = this.#followed.get(name) ?? {
      listeners: new Set(),
      queue: null,
      isReading: false,
      isOutdated: false,
    };
    this.#followed.set(name, followed);
    followed.listeners.add(listener);
    this.#options.records.start();
    this.read(name);
    return {
      cancel: () => {
        if (followed.listeners.delete(listener) && followed.listeners.size === 0) this.#followed.delete(name);
      },
    };
  }

  /** Reads a followed queue again. One read answers all changes before it. */
  read(name: string): void {
    const followed = this.#followed.get(name);
    if (followed === undefined || this.#isStopped) return;
    followed.isOutdated = true;
    if (followed.isReading) return;
    followed.isReading = true;
    followed.isOutdated = false;
    readQueue(this.#options.controlStore, name, (outcome) => {
      followed.isReading = false;
      if (this.#isStopped || this.#followed.get(name) !== followed) return;
      if (!outcome.ok) return void this.#options.clock.setTimer(pauseMs, () => this.read(name));
      followed.queue = outcome.value;
      for (const listener of followed.listeners) listener(outcome.value);
      if (followed.isOutdated) this.read(name);
    });
  }

  stop(): void {
    this.#isStopped = true;
    this.#watch.cancel();
  }

  #recordsChanged(keys: ReadonlySet<string>): void {
    if (this.#followed.size === 0) return;
    const { records } = this.#options;
    const claims = [...keys].filter((key) => claimRecord.nameOf(key) !== null);
    const isNodeLeaseChanged = [...keys].some((key) => nodeLeaseRecord.nameOf(key) !== null);
    // The view has read the records anew, and does not know which claims have changed.
    const isAnyChanged = keys.has(claimRecord.prefix);
    for (const [name, { queue }] of this.#followed) {
      const prefix = claimRecord.key(`${encodeName(name)}/`);
      const places = queue?.places ?? new Map<string, Place>();
      // A claim behind others changes nothing for them.
      const isChanged = claims.some(
        (key) => places.has(key) || (places.size === 0 && key.startsWith(prefix)),
      );
      const hasEnded = (): boolean => [...places.values()].some(({ by }) => !records.stands(by));
      if (isAnyChanged || isChanged || (isNodeLeaseChanged && hasEnded())) this.read(name);
    }
  }
}

/** The keys of all claims among these records whose nodes have lost their leases. */
export const endedClaimsIn = (snapshot: Snapshot): string[] => [...queueIn(snapshot).ended];

function queueIn({ revision, entries }: Snapshot): Line {
  /** The lease of each node. Undefined: its record cannot be read, so any claim of the node may count. */
  const leases = new Map<string, string | null | undefined>();
  const claims: (Place & { readonly key: string })[] = [];
  let era = 0;
  for (const entry of entries) {
    const node = nodeLeaseRecord.nameOf(entry.key);
    if (node !== null) {
      const lease = nodeLeaseRecord.tryDecode(entry);
      leases.set(node, lease?.ended === true ? null : lease?.id);
    } else if (entry.key === formatRecord.key()) era = formatRecord.tryDecode(entry)?.era ?? 0;
    else {
      const by = claimRecord.tryDecode(entry)?.by;
      if (by !== undefined) claims.push({ key: entry.key, by, fence: entry.revision });
    }
  }
  // A claim was written while the lease of its node stood. So if these records, which are later, do not name that lease, it has ended.
  const stands = ({ by }: Place): boolean => {
    const node = nodeOfLease(by);
    const lease = leases.get(node);
    return lease === by || (lease === undefined && leases.has(node));
  };
  return {
    revision,
    places: new Map(
      claims
        .filter(stands)
        .sort((a, b) => a.fence - b.fence)
        .map(({ key, by, fence }) => [key, { by, fence: era * revisionsPerEra + fence }]),
    ),
    ended: claims.filter((claim) => !stands(claim)).map(({ key }) => key),
  };
}
