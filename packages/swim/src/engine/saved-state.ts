/** The state that survives a restart, where stores are given: the incarnation, the known members, and the gossip keys. */
import type { Done } from '@cluster/core';
import { describeError, type Task, wait } from '@cluster/core/support';
import { blockEnd, incarnationMax } from '../core/incarnation.ts';
import type { MemberHappening, SavedPeer } from '../member.ts';
import type { SavedKeys } from '../ports.ts';
import type { EngineContext } from './engine-context.ts';
import { LatestWriter } from './latest-writer.ts';
import { PeerSaver } from './peer-saver.ts';

export interface RestoredState {
  /** The incarnation to start with. */
  readonly incarnation: number;
  /** The highest incarnation that may be used before more are reserved on disk. */
  readonly reserved: number;
  readonly peers: readonly SavedPeer[];
  /** An earlier process has stored an empty member list, as a leave does. */
  readonly isAfterLeave: boolean;
}

export class SavedState {
  readonly #context: EngineContext;
  readonly #missing: () => readonly SavedPeer[];
  readonly #peerSaver: PeerSaver | null;
  readonly #incarnations: LatestWriter<number> | null;

  /** @param missing members known earlier that are not in the member table now. */
  constructor(context: EngineContext, missing: () => readonly SavedPeer[]) {
    const { peers: store, incarnations } = context.ports;
    this.#context = context;
    this.#missing = missing;
    this.#incarnations = incarnations
      ? new LatestWriter((incarnation, done) => incarnations.store(incarnation, done))
      : null;
    this.#peerSaver = store ? new PeerSaver(context, store, () => this.#peers()) : null;
  }

  /** Restores the gossip keys, and returns the other state. */
  *load(): Task<RestoredState> {
    const { ports, keys } = this.#context;
    const { incarnations, keys: keyStore } = ports;
    // A failure ends the start: the configured keys may be the ones that a rotation has retired.
    if (keyStore && keys.list()) keys.restore(yield* wait<SavedKeys | null>((done) => keyStore.load(done)));
    const peers = yield* this.#readPeers();
    const former = incarnations ? yield* wait<number>((done) => incarnations.load(done)) : 0;
    const incarnation = Math.min(former + 1, incarnationMax);
    const reserved = incarnations ? blockEnd(incarnation) : incarnationMax;
    // On disk before the incarnation is announced, or the next start could begin below it.
    yield* wait<void>((done) => this.storeIncarnation(reserved, done));
    const isAfterLeave = peers?.length === 0 && (former > 0 || incarnations === undefined);
    return { incarnation, reserved, peers: peers ?? [], isAfterLeave };
  }

  handleEvent({ type, member }: MemberHappening): void {
    const { name, rejoinAfterLeave } = this.#context.config;
    if (type === 'Left' && member.name === name && !rejoinAfterLeave) this.#peerSaver?.clear();
    else this.#peerSaver?.handleEvent(type);
  }

  peersChanged(): void {
    this.#peerSaver?.handleEvent('Reaped');
  }

  storeIncarnation(incarnation: number, done: Done<void>): void {
    if (this.#incarnations === null) done({ ok: true, value: undefined });
    else this.#incarnations.write(incarnation, done);
  }

  /** @param done called when nothing is being written any more: the next start may read the same files. */
  close(done: () => void): void {
    const closeIncarnations = (): void => {
      if (this.#incarnations === null) this.#context.keys.idle(done);
      else this.#incarnations.idle(() => this.#context.keys.idle(done));
    };
    if (this.#peerSaver === null) closeIncarnations();
    else this.#peerSaver.close(closeIncarnations);
  }

  /** A list that cannot be read is logged and ignored, so that the member can start. */
  *#readPeers(): Task<readonly SavedPeer[] | null> {
    const { peers } = this.#context.ports;
    if (peers === undefined) return null;
    try {
      return yield* wait<readonly SavedPeer[]>((done) => peers.load(done));
    } catch (error) {
      this.#context.logger.log('warn', 'ignoring the stored member list: read failed', {
        error: describeError(error),
      });
      return null;
    }
  }

  /**
   * Also saves failed members, which may be up again by the next start (Serf #333), and members that were not found, which may be cut off.
   */
  #peers(): readonly SavedPeer[] {
    const { name: own } = this.#context.config;
    const others = this.#context.members().filter(({ name, state }) => name !== own && state !== 'Left');
    return [
      ...others.map(({ name, address, state }) => ({ name, address, alive: state !== 'Dead' })),
      ...this.#missing(),
    ];
  }
}
