/** Saves the known members to disk, so that this member finds its pool without seeds after a restart. */
import type { TimerHandle } from '@cluster/core';
import type { MemberEventType, SavedPeer } from '../member.ts';
import type { PeerStore } from '../ports.ts';
import type { EngineContext } from './engine-context.ts';
import { LatestWriter } from './latest-writer.ts';

// Changes come in bursts, so they are written together: joining a pool of a thousand is one write. A crash loses changes newer than this.
const writeDelayMs = 500;
// A write costs in proportion to the list, so a long one is written less often. Any one of its members is enough to rejoin.
const writeDelayMsPerPeer = 100;
const writeDelayMsMax = 10_000;
const savedEvents: ReadonlySet<MemberEventType> = new Set(['Joined', 'Updated', 'Dead', 'Left', 'Reaped']);

export class PeerSaver {
  readonly #context: EngineContext;
  readonly #peers: () => readonly SavedPeer[];
  readonly #writer: LatestWriter<readonly SavedPeer[]>;
  #timer: TimerHandle | null = null;
  #closed = false;
  /** The length of the last list. */
  #saved = 0;

  /** @param peers the members to save. */
  constructor(context: EngineContext, store: PeerStore, peers: () => readonly SavedPeer[]) {
    this.#context = context;
    this.#peers = peers;
    this.#writer = new LatestWriter((latest, done) => store.store(latest, done));
  }

  handleEvent(notice: MemberEventType): void {
    if (this.#closed || this.#timer !== null || !savedEvents.has(notice)) return;
    const delayMs = Math.min(writeDelayMsMax, Math.max(writeDelayMs, writeDelayMsPerPeer * this.#saved));
    this.#timer = this.#context.ports.clock.setTimer(delayMs, () => {
      this.#timer = null;
      this.#write(this.#peers());
    });
  }

  /** This member has left, so it must not rejoin by itself after a restart. */
  clear(): void {
    this.#stopTimer();
    this.#write([]);
  }

  /** Writes pending changes now. @param done called when they are on disk, or could not be written. */
  close(done: () => void): void {
    if (this.#stopTimer()) this.#write(this.#peers());
    this.#writer.idle(done);
  }

  /** @returns whether changes were pending. */
  #stopTimer(): boolean {
    const hadNews = this.#timer !== null;
    this.#closed = true;
    this.#timer?.cancel();
    this.#timer = null;
    return hadNews;
  }

  #write(peers: readonly SavedPeer[]): void {
    this.#saved = peers.length;
    this.#writer.write(peers, (outcome) => {
      if (!outcome.ok)
        this.#context.logger.log('warn', 'failed to persist the member list', { error: outcome.error.line });
    });
  }
}
