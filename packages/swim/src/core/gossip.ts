/** Dissemination: queued claims are piggybacked on every packet that has room (SWIM 4.1), and are sent in dedicated gossip rounds. */
import type { Address, Sink } from '@cluster/core';
import type { CheckpointOf } from '@cluster/core/support';
import { type Broadcast, Broadcasts } from './broadcasts.ts';
import type { SwimEffect, UserRank } from './effects.ts';
import type { Claim, Message, User } from './messages.ts';
import type { CoreContext } from './core-context.ts';
import { retransmitLimit } from './scaling.ts';

// A compound message has a type and a count, then the length of each part.
const compoundBytes = 2;
const partBytes = 2;
const partsMax = 255;

/** In the order in which their broadcasts are sent. */
const ranks: readonly UserRank[] = ['intent', 'query', 'event'];

/** The queue of membership claims, and the upper layer's queues, by rank. */
export type QueueName = 'claim' | UserRank;

export class Gossip {
  readonly #context: CoreContext;
  readonly #membersAlive: () => number;
  readonly #queue = new Broadcasts<Claim>();
  readonly #users = {
    intent: new Broadcasts<User>(),
    query: new Broadcasts<User>(),
    event: new Broadcasts<User>('oldest'),
  };
  // When claims and user messages wait, they alternate in filling a packet first, so that neither starves the other.
  #usersFirst = false;

  constructor(context: CoreContext, membersAlive: () => number) {
    this.#context = context;
    this.#membersAlive = membersAlive;
  }

  get queued(): number {
    const { intent, query, event } = this.#users;
    return this.#queue.size + intent.size + query.size + event.size;
  }

  /** Number of waiting broadcasts, by queue. */
  get depths(): Readonly<Record<QueueName, number>> {
    const { intent, query, event } = this.#users;
    return { claim: this.#queue.size, intent: intent.size, query: query.size, event: event.size };
  }

  /** Whether a claim about this member still waits to be sent. */
  has(name: string): boolean {
    return this.#queue.has(name);
  }

  eventTransmits(name: string): number | undefined {
    return this.#users.event.transmitsOf(name);
  }

  spread(claim: Claim, out: Sink<SwimEffect>): void {
    const { config, bytesOf } = this.#context.options;
    const dropped = this.#queue.add(claim.node, claim, bytesOf(claim), config.broadcastsMax);
    if (dropped) out.emit({ type: 'countDroppedBroadcast' });
  }

  /** Queues an upper-layer payload. */
  spreadUser(rank: UserRank, name: string, payload: Uint8Array, out: Sink<SwimEffect>): void {
    const { config, bytesOf, envelopeBytes } = this.#context.options;
    const message = { type: 'user', payload } as const;
    const bytes = bytesOf(message);
    // A message that fits into no packet would stay in the queue forever.
    const fits = envelopeBytes + compoundBytes + partBytes + bytes <= config.packetBytesMax;
    if (!fits || this.#users[rank].add(name, message, bytes, config.serf.broadcastsMax))
      out.emit({ type: 'countDroppedBroadcast' });
  }

  /** Sends these messages in one packet, filled up with queued broadcasts. Sends nothing when there are neither. */
  send(to: Address, head: readonly Message[], checksum: boolean, out: Sink<SwimEffect>): void {
    const { checksums } = this.#context.options;
    // Usually the pool is quiet, and no broadcast waits.
    const messages = this.queued === 0 ? head : [...head, ...this.#fill(head)];
    if (messages.length > 0) out.emit({ type: 'send', to, messages, checksum: checksum && checksums });
  }

  #fill(head: readonly Message[]): readonly Message[] {
    const { config, bytesOf, envelopeBytes } = this.#context.options;
    const headBytes = head.reduce((sum, message) => sum + bytesOf(message) + partBytes, compoundBytes);
    let roomBytes = config.packetBytesMax - envelopeBytes - headBytes;
    const limit = retransmitLimit(config.retransmitMult, this.#membersAlive());
    const users = ranks.map((rank) => this.#users[rank]);
    const queues = this.#usersFirst ? [...users, this.#queue] : [this.#queue, ...users];
    if (this.queued > this.#queue.size) this.#usersFirst = !this.#usersFirst;
    const taken: Message[] = [];
    for (const queue of queues) {
      if (queue.size === 0) continue;
      const messages = queue.take(roomBytes, partBytes, limit, partsMax - head.length - taken.length);
      taken.push(...messages);
      // Usually only claims wait, and nothing follows them.
      if (this.queued > queue.size) for (const message of messages) roomBytes -= bytesOf(message) + partBytes;
    }
    return taken;
  }

  /** The queued claims, fewest transmissions first. For tests and tools. */
  list(): readonly Broadcast<Claim>[] {
    return this.#queue.checkpoint().items;
  }

  checkpoint() {
    return {
      claims: this.#queue.checkpoint(),
      users: ranks.map((rank) => this.#users[rank].checkpoint()),
      usersFirst: this.#usersFirst,
    };
  }

  restore({ claims, users, usersFirst }: CheckpointOf<Gossip>): void {
    this.#queue.restore(claims);
    for (const [at, queue] of users.entries()) this.#users[ranks[at] as UserRank].restore(queue);
    this.#usersFirst = usersFirst;
  }
}
