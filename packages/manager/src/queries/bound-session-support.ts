/**
 * Whether all members support bound client sessions. A node before 0.6 ignores the owner that a client sends, so it rejects such a
 * session. Safety does not depend on the result: a client whose session is rejected opens another one.
 */
import type { NodeContext } from '../context.ts';
import type { MembershipPort } from '../membership/ports.ts';
import { handleControl } from '../messaging/control.ts';
import { controlMessages } from '../messaging/control-messages.ts';
import { tryControl } from '../messaging/peer-support.ts';
import type { MessengerComponent } from '../messaging/ports.ts';

export interface BoundSessionSupportOptions {
  readonly context: Pick<NodeContext, 'config' | 'nodeId'>;
  readonly membership: Pick<MembershipPort, 'members'>;
  readonly messenger: MessengerComponent;
}

export class BoundSessionSupport {
  readonly #options: BoundSessionSupportOptions;
  /** Valid until the connection changes, as it does when a node is upgraded. */
  readonly #byPeer = new Map<string, Promise<boolean>>();

  constructor(options: BoundSessionSupportOptions) {
    this.#options = options;
    handleControl(options.messenger, controlMessages.boundSessionSupport, () => undefined);
    options.messenger.onPeer(({ peer }) => void this.#byPeer.delete(peer));
  }

  /** An unreachable member does not count: otherwise one failed node would leave all new sessions unprotected. */
  async isUniversal(): Promise<boolean> {
    const { context, membership, messenger } = this.#options;
    const peers = membership.members().filter(({ id }) => id !== context.nodeId && messenger.isConnected(id));
    return (await Promise.all(peers.map(({ id }) => this.#byPeer.get(id) ?? this.#ask(id)))).every(Boolean);
  }

  #ask(peer: string): Promise<boolean> {
    const { context, messenger } = this.#options;
    const call = { timeoutMs: Math.ceil(context.config.attemptTimeoutMs / 4), failFast: true };
    const reply = tryControl(messenger, peer, controlMessages.boundSessionSupport, undefined, call);
    const response = reply.then(({ type }) => {
      if (type === 'failed') this.#byPeer.delete(peer);
      return type !== 'unsupported';
    });
    this.#byPeer.set(peer, response);
    return response;
  }
}
