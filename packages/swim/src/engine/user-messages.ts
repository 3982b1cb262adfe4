/**
 * Messages of the application's own layer, which takes the place of Serf's. As in memberlist, they are opaque: duplicates are not
 * removed, and received messages are not forwarded.
 */
import type { Address } from '@cluster/core';
import { delegateMissing, notRunning, tooLargeToSpread } from '../errors.ts';
import { userBytes } from '../wire/messages.ts';
import { envelopeBytes } from '../wire/packet.ts';
import type { EngineContext } from './engine-context.ts';

// A compound message has a type and a count, and the length of its only part.
const compoundBytes = 4;

export class UserMessages {
  readonly #context: EngineContext;

  constructor(context: EngineContext) {
    this.#context = context;
  }

  /**
   * Gossips a message to the other members, as often as a claim about a member. A newer broadcast of the same name replaces one that still
   * waits. A member may get the message more than once. To reach all of a large pool, each member has to broadcast what it received.
   * Beyond `serf.broadcastsMax`, the message that was sent most often is dropped and counted.
   * @throws ClusterError `SWIM_MESSAGE_TOO_LARGE` when no packet can hold it, `SWIM_DELEGATE_MISSING`, `SWIM_NOT_RUNNING`.
   */
  broadcast(name: string, payload: Uint8Array): void {
    const { config, wire } = this.#context;
    this.#assertUsable();
    const bytesMax = config.packetBytesMax - envelopeBytes(wire) - compoundBytes;
    const bytes = userBytes({ type: 'user', payload });
    if (bytes > bytesMax) throw tooLargeToSpread('SWIM_MESSAGE_TOO_LARGE', bytes, bytesMax);
    // Copied, because it is sent again later: callers may reuse their buffer immediately.
    this.#context.dispatch({ type: 'USER_BROADCAST', rank: 'event', name, payload: new Uint8Array(payload) });
  }

  /**
   * Sends a message to one member: in a packet, which may be lost, or over TCP when it is too large for one.
   * @throws ClusterError `SWIM_MESSAGE_TOO_LARGE` above `userMessageBytesMax`, `SWIM_DELEGATE_MISSING`, `SWIM_NOT_RUNNING`.
   */
  sendTo(to: Address, payload: Uint8Array): void {
    const { config, wire, dispatch, sendOverStream } = this.#context;
    this.#assertUsable();
    const { userMessageBytesMax } = config;
    if (payload.length > userMessageBytesMax)
      throw tooLargeToSpread('SWIM_MESSAGE_TOO_LARGE', payload.length, userMessageBytesMax);
    const bytes = userBytes({ type: 'user', payload }) + envelopeBytes(wire) + compoundBytes;
    // Copied, because a call made from within a callback runs only after that callback.
    if (bytes <= config.packetBytesMax) dispatch({ type: 'USER_SEND', to, payload: new Uint8Array(payload) });
    else sendOverStream(to, payload);
  }

  #assertUsable(): void {
    if (!this.#context.isRunning()) throw notRunning();
    if (this.#context.ports.delegate === undefined) throw delegateMissing();
  }
}
