/**
 * Announces this node's gossip address over the transport, when other nodes know it at a different one.
 *
 * Gossip does not authenticate members, so a member that appears at a new address must wait until the old address is
 * declared dead. The transport authenticates by certificate, and admits the newer of two processes with the same name.
 * A node that has moved therefore introduces itself to every peer, which accepts the new address immediately. A
 * process whose name was taken over learns of it the same way: its introductions are rejected.
 */
import type { ClusterError } from '@cluster/core';
import type { MembershipPort } from './ports.ts';
import type { MessengerComponent } from '../messaging/ports.ts';
import { asClusterError } from '../../base/errors.ts';
import { handleControl } from '../messaging/control.ts';
import { controlMessages } from '../messaging/control-messages.ts';
import { tryControl } from '../messaging/peer-support.ts';

/** After a failure, the next membership change triggers a retry. */
const introductionTimeoutMs = 5000;
/** Connections that end for these reasons do not mean that the peer is down, or that another process has taken the name of this node. */
export const orderlyEnds: ReadonlySet<string> = new Set([
  'TRANSPORT_CONNECTION_IDLE',
  'TRANSPORT_CONNECTION_REPLACED',
  'TRANSPORT_PEER_LEFT',
  'TRANSPORT_CLOSED',
]);

export interface IntroductionsOptions {
  readonly messenger: MessengerComponent;
  readonly membership: Pick<MembershipPort, 'address' | 'vouch' | 'onKnownElsewhere'>;
  /** The other nodes that are alive. */
  readonly others: () => readonly string[];
  readonly isOther: (nodeId: string) => boolean;
  /** A peer has reported that a newer process with this node's certificate has started. */
  readonly onNameLost: (refusal: ClusterError) => void;
}

export class Introductions {
  readonly #options: IntroductionsOptions;
  /** Introductions that are complete or in flight, by peer. */
  readonly #introductions = new Map<string, Promise<void>>();
  readonly #failed = new Set<string>();
  #isKnownElsewhere = false;

  constructor(options: IntroductionsOptions) {
    this.#options = options;
    handleControl(options.messenger, controlMessages.introduction, (address, { from }) =>
      options.membership.vouch(from, address),
    );
    options.membership.onKnownElsewhere(() => {
      this.#isKnownElsewhere = true;
      this.memberChanged(null);
    });
  }

  /** New members may know the old address, too. @param nodeId null if any member may have changed. */
  memberChanged(nodeId: string | null): void {
    if (!this.#isKnownElsewhere) return;
    const { isOther, others } = this.#options;
    const changed = nodeId === null ? [...this.#introductions.keys(), ...others()] : [nodeId];
    const peers = new Set([...this.#failed, ...changed]);
    this.#failed.clear();
    for (const peer of peers)
      if (isOther(peer)) this.#introduceTo(peer).catch(() => undefined);
      else this.#introductions.delete(peer);
  }

  /**
   * Resolves when a node that knew the old address knows the new one, or when none could be reached; immediately if no node knew an
   * old one.
   */
  async settled(): Promise<void> {
    if (!this.#isKnownElsewhere) return;
    await Promise.any(this.#options.others().map((peer) => this.#introduceTo(peer))).catch(() => undefined);
  }

  /** The peer may have accepted another process under this node's name. The response to an introduction reveals that. */
  connectionLost(peer: string, reason: string): void {
    if (!orderlyEnds.has(reason) && this.#options.isOther(peer)) this.#introduce(peer).catch(() => undefined);
  }

  /** Resolves when the peer knows where this node is. */
  #introduceTo(peer: string): Promise<void> {
    let introduction = this.#introductions.get(peer);
    if (introduction === undefined) {
      introduction = this.#introduce(peer);
      this.#introductions.set(peer, introduction);
      introduction.catch(() => {
        this.#introductions.delete(peer);
        this.#failed.add(peer);
      });
    }
    return introduction;
  }

  async #introduce(peer: string): Promise<void> {
    const { messenger, membership, onNameLost } = this.#options;
    const call = { timeoutMs: introductionTimeoutMs };
    const reply = await tryControl(messenger, peer, controlMessages.introduction, membership.address, call);
    if (reply.type === 'response') return;
    const failure = asClusterError(reply.error);
    // A peer that rejects the introduction, as while it starts, has still seen this node's certificate.
    if (failure.code === 'TRANSPORT_REMOTE_ERROR') return;
    if (failure.code === 'TRANSPORT_BOOT_ENDED') onNameLost(failure);
    throw failure;
  }
}
