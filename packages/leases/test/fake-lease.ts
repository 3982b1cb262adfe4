/** A lease without heartbeats: the test decides when it lapses and when it ends. Its record is real, so conditions on it are real. */
import type { Clock, Done } from '@cluster/core';
import type { NodeLease, NodeLeaseChange, LeaseNeed } from '../src/node-lease/node-lease.ts';
import { CommitRetries } from '../src/store/commit-retries.ts';
import type { Cancellable, Commit, ControlStore, Put } from '../src/store/control-store.ts';
import { nodeLeaseRecord } from '../src/store/keys.ts';
import { type OwnedCommit, type OwnedCommitOptions, OwnRecord } from '../src/store/own-record.ts';

export class FakeLease implements NodeLease {
  readonly #node: string;
  readonly #controlStore: ControlStore;
  readonly #clock: Clock;
  readonly #listeners = new Set<(change: NodeLeaseChange) => void>();
  #record: OwnRecord | null = null;
  #count = 0;
  id: string | null = null;
  held = false;

  constructor(node: string, controlStore: ControlStore, clock: Clock) {
    this.#node = node;
    this.#controlStore = controlStore;
    this.#clock = clock;
  }

  isHeld(): boolean {
    return this.held;
  }

  /** Begins the next lease immediately, which ends the previous one. */
  take(need: LeaseNeed = {}): string {
    const id = `${this.#node}.life${String(++this.#count).padStart(4, '0')}`;
    const { sessions = false, participants = [] } = need;
    const value = { id, ended: false, version: 1, sessions, participants: [...participants] };
    this.#write(nodeLeaseRecord.put(this.#node, value));
    this.id = id;
    this.confirm();
    return id;
  }

  need(need: LeaseNeed): Cancellable {
    if (this.id === null) this.take(need);
    return { cancel: () => undefined };
  }

  lapse(): void {
    this.held = false;
    if (this.id !== null) this.#tell({ type: 'lapsed', id: this.id });
  }

  confirm(): void {
    this.held = true;
    if (this.id !== null) this.#tell({ type: 'held', id: this.id });
  }

  /** As the lease controller does it; with `noticed: false` the node does not know it yet. */
  end({ noticed = true } = {}): void {
    const { id } = this;
    if (id === null || this.#record === null) return;
    const value = nodeLeaseRecord.decode(this.#record.entry);
    const { key, revision } = this.#record.entry;
    const put = [nodeLeaseRecord.put(this.#node, { ...value, ended: true })];
    this.#controlStore.commit({ if: [{ key, revision }], put, remove: [] }, () => undefined);
    if (!noticed) return;
    this.held = false;
    this.id = null;
    this.#tell({ type: 'ended', id });
  }

  commit(commit: Commit, done: Done<OwnedCommit>, options?: OwnedCommitOptions): void {
    if (this.#record === null) return done({ ok: true, value: { result: 'lost', revision: 0 } });
    this.#record.commit(commit, done, options);
  }

  onChange(listener: (change: NodeLeaseChange) => void): Cancellable {
    this.#listeners.add(listener);
    return { cancel: () => void this.#listeners.delete(listener) };
  }

  #write(put: Put): void {
    this.#controlStore.commit({ if: [], put: [put], remove: [] }, (outcome) => {
      if (!outcome.ok) throw outcome.error;
      const { id } = nodeLeaseRecord.decode(put);
      const entry = { ...put, revision: outcome.value.revision };
      this.#record = new OwnRecord(this.#controlStore, new CommitRetries(this.#clock), entry, (now) => {
        const record = nodeLeaseRecord.decode(now);
        return record.id === id && !record.ended;
      });
    });
  }

  #tell(change: NodeLeaseChange): void {
    for (const listener of this.#listeners) listener(change);
  }
}
