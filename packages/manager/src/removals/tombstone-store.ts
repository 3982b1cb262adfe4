/** Keeps the tombstones of a node and the ID of its storage, and runs `tombstones.machine.ts` to store and spread them. */
import { describeError, Driver, MachineCore, type MachineEffect } from '@cluster/core';
import type { NodeContext } from '../context.ts';
import { handleControl } from '../messaging/control.ts';
import { controlMessages } from '../messaging/control-messages.ts';
import { tryControl } from '../messaging/peer-support.ts';
import type { MessengerComponent } from '../messaging/ports.ts';
import type { Tombstone } from '../messaging/removal-schemas.ts';
import type { TombstoneFile } from './tombstone-file.ts';
import { type TombstonesEvent, tombstonesMachine } from './tombstones.machine.ts';
import { keyOf, merged } from './tombstones.ts';

export interface TombstoneStoreOptions {
  readonly context: Pick<NodeContext, 'clock' | 'logger' | 'nodeId' | 'tracer' | 'wallClock'>;
  readonly messenger: Pick<MessengerComponent, 'handle' | 'isConnected' | 'onPeer' | 'request'>;
  readonly file: TombstoneFile;
  /** The other nodes that are connected now. */
  readonly peers: () => readonly string[];
  readonly isInUse: (tombstone: Tombstone) => boolean;
  readonly onAdded: (tombstones: readonly Tombstone[]) => void;
  readonly onBug: (error: unknown) => void;
}

const call = { timeoutMs: 2000, failFast: true } as const;

export class TombstoneStore {
  readonly #options: TombstoneStoreOptions;
  readonly #driver: Driver<TombstonesEvent, MachineEffect<typeof tombstonesMachine>>;
  #storageId: string;
  #all: readonly Tombstone[];
  #isStored: boolean;
  #hasWarned = false;
  /** What each peer has got on its current connection. A peer may lose its disk between two connections. */
  readonly #delivered = new Map<string, WeakSet<Tombstone>>();
  /** Something has changed since the current round began. */
  #isOutdated = false;
  /** Called when the next round has ended. */
  #waiting: (() => void)[] = [];
  #storing = Promise.resolve(true);
  #isStopped = false;

  constructor(options: TombstoneStoreOptions) {
    this.#options = options;
    const { context, file, messenger, onBug } = options;
    this.#storageId = file.initial.storageId;
    this.#all = file.initial.tombstones;
    this.#isStored = file.isStored;
    const core = new MachineCore(tombstonesMachine, undefined);
    this.#driver = new Driver({
      node: context.nodeId,
      name: 'tombstones',
      core,
      clock: context.clock,
      tracer: context.tracer,
      view: () => ({ tombstones: core.state || 'synchronized' }),
      execute: () => void this.#synchronize().catch(onBug),
      onBug,
    });
    handleControl(messenger, controlMessages.tombstones, (tombstones, { from }) => {
      void this.#merge(tombstones, from);
    });
    messenger.onPeer(({ up, peer }) => {
      this.#delivered.delete(peer);
      if (up && this.#all.length > 0 && !peer.startsWith('client/')) void this.#outdated();
    });
  }

  start(): void {
    if (!this.#isStored || this.#all.length > 0) void this.#outdated();
  }

  stop(): void {
    this.#isStopped = true;
    this.#driver.stop();
    for (const resolve of this.#waiting.splice(0)) resolve();
  }

  get written(): Promise<unknown> {
    return this.#storing;
  }

  /** The newest first. */
  get all(): readonly Tombstone[] {
    return this.#all;
  }

  get storageId(): string {
    return this.#storageId;
  }

  setStorageId(id: string): void {
    this.#storageId = id;
    this.#isStored = false;
    void this.#outdated();
  }

  /** Resolves when the disk and the connected nodes have acknowledged them, or have failed to. Those get them later. */
  add(tombstones: readonly Tombstone[]): Promise<void> {
    return this.#merge(tombstones, null);
  }

  #merge(tombstones: readonly Tombstone[], from: string | null): Promise<void> {
    const { context, isInUse, onAdded } = this.#options;
    const before = new Set(this.#all);
    this.#all = merged(this.#all, tombstones, context.wallClock.nowMs(), isInUse);
    if (from !== null) {
      const theirs = new Map(tombstones.map((one) => [keyOf(one), one.atMs]));
      for (const one of this.#all) if (theirs.get(keyOf(one)) === one.atMs) this.#deliveredTo(from).add(one);
    }
    const added = this.#all.filter((one) => !before.has(one));
    if (added.length === 0 && this.#all.length === before.size) return Promise.resolve();
    this.#isStored = false;
    onAdded(added);
    return this.#outdated();
  }

  #deliveredTo(peer: string): WeakSet<Tombstone> {
    const delivered = this.#delivered.get(peer) ?? new WeakSet();
    if (this.#options.messenger.isConnected(peer)) this.#delivered.set(peer, delivered);
    return delivered;
  }

  #outdated(): Promise<void> {
    if (this.#isStopped) return Promise.resolve();
    return new Promise((resolve) => {
      this.#waiting.push(resolve);
      this.#isOutdated = true;
      this.#driver.dispatch({ type: 'OUTDATED' });
    });
  }

  async #synchronize(): Promise<void> {
    const waiting = this.#waiting.splice(0);
    this.#isOutdated = false;
    const peers = this.#all.length === 0 ? [] : this.#options.peers();
    this.#storing = this.#store();
    const acknowledged = await Promise.all([this.#storing, ...peers.map((peer) => this.#send(peer))]);
    for (const resolve of waiting) resolve();
    if (acknowledged.every(Boolean))
      return this.#driver.dispatch({ type: 'ACKNOWLEDGED', isOutdated: this.#isOutdated });
    this.#driver.dispatch({ type: 'SYNC_FAILED' });
    if (this.#isOutdated) this.#driver.dispatch({ type: 'OUTDATED' });
  }

  async #store(): Promise<boolean> {
    const { context, file } = this.#options;
    if (this.#isStored) return true;
    this.#isStored = true;
    try {
      await file.store({ storageId: this.#storageId, tombstones: this.#all });
      this.#hasWarned = false;
      return true;
    } catch (error) {
      if (!this.#hasWarned)
        context.logger.log('warn', 'cannot store the tombstones, retrying', { error: describeError(error) });
      this.#hasWarned = true;
      return (this.#isStored = false);
    }
  }

  async #send(peer: string): Promise<boolean> {
    const delivered = this.#deliveredTo(peer);
    const missing = this.#all.filter((one) => !delivered.has(one));
    if (missing.length === 0) return true;
    const { type } = await tryControl(
      this.#options.messenger,
      peer,
      controlMessages.tombstones,
      missing,
      call,
    );
    if (type === 'failed') return false;
    for (const one of missing) delivered.add(one);
    return true;
  }
}
