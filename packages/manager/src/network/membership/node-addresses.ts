/**
 * Keeps the address lists of clients current. Nodes can move one by one until none of a client's configured addresses
 * is valid, so a node sends its clients all addresses on request and after each change.
 */
import type { Address, Clock, TimerHandle } from '@cluster/core';
import { backoffMs } from '@cluster/core/support';
import { parseAddress } from '../../base/config.ts';
import { controlMessages } from '../messaging/control-messages.ts';
import { addressesMax } from '../messaging/control-schemas.ts';

const message = controlMessages.nodeAddresses;

/** @param nodes by id, `host:port`. */
export const encodeAddresses = (nodes: ReadonlyMap<string, string>): Uint8Array =>
  message.response.encode({ nodes: [...nodes].slice(0, addressesMax) });

/** @throws ClusterError `MANAGER_MESSAGE_REFUSED` */
export function decodeAddresses(bytes: Uint8Array): ReadonlyMap<string, Address> {
  const { nodes } = message.response.decode(bytes);
  return new Map(nodes.map(([nodeId, address]) => [nodeId, parseAddress(address)]));
}

export interface AnnouncerPorts {
  readonly clock: Clock;
  /** The transport addresses of all nodes that currently accept requests, by id. */
  readonly addresses: () => ReadonlyMap<string, string>;
  readonly post: (client: string, typeId: number, bytes: Uint8Array) => void;
}

/** Changes within this time go into one message. */
const settleMs = 200;

/** At a node: answers clients, and informs them of changes for as long as they are connected. */
export class AddressAnnouncer {
  readonly #ports: AnnouncerPorts;
  /** The last list of each client. They may differ, because some clients asked while it was changing. */
  readonly #sent = new Map<string, Uint8Array>();
  #latest: Uint8Array = new Uint8Array(0);
  #isDue = false;

  constructor(ports: AnnouncerPorts) {
    this.#ports = ports;
  }

  answer(client: string): Uint8Array {
    const list = this.#list();
    this.#sent.set(client, list);
    return list;
  }

  disconnected(client: string): void {
    this.#sent.delete(client);
  }

  /** Call it when a member has changed, perhaps its address. */
  membersChanged(): void {
    if (this.#isDue || this.#sent.size === 0) return;
    this.#isDue = true;
    this.#ports.clock.setTimer(settleMs, () => this.#announce());
  }

  #announce(): void {
    this.#isDue = false;
    const list = this.#list();
    for (const [client, sent] of this.#sent) {
      if (sent === list) continue;
      this.#sent.set(client, list);
      this.#ports.post(client, message.id, list);
    }
  }

  /** Returns the same array until something changes, so that all clients share it. */
  #list(): Uint8Array {
    const list = encodeAddresses(this.#ports.addresses());
    if (!sameBytes(list, this.#latest)) this.#latest = list;
    return this.#latest;
  }
}

const sameBytes = (a: Uint8Array, b: Uint8Array): boolean =>
  a.length === b.length && a.every((byte, i) => byte === b[i]);

export interface FollowerPorts {
  readonly clock: Clock;
  /** Asks a node for its list. */
  readonly ask: (nodeId: string) => Promise<Uint8Array>;
  /** Connects to a node. */
  readonly connect: (nodeId: string) => Promise<unknown>;
  /** Nodes that may be connected to. */
  readonly nodes: () => readonly string[];
  /** Resolves the configured DNS names again, since all nodes may have moved. */
  readonly rediscover?: (() => Promise<void>) | undefined;
  readonly learn: (addresses: ReadonlyMap<string, Address>) => void;
}

const reconnectMinMs = 1000;
const reconnectMaxMs = 30_000;

/** At a client: keeps at least one connection, so that the client learns of every move before the last node it knows is gone. */
export class AddressFollower {
  readonly #ports: FollowerPorts;
  readonly #connected = new Set<string>();
  #timer: TimerHandle | null = null;
  #waitMs = reconnectMinMs;
  #stopped = false;

  constructor(ports: FollowerPorts) {
    this.#ports = ports;
  }

  connected(nodeId: string): void {
    this.#connected.add(nodeId);
    this.#waitMs = reconnectMinMs;
    this.#timer?.cancel();
    this.#timer = null;
    this.#ports
      .ask(nodeId)
      .then((bytes) => this.received(bytes))
      .catch(() => undefined);
  }

  disconnected(nodeId: string): void {
    this.#connected.delete(nodeId);
    if (this.#connected.size === 0) this.#reconnectLater();
  }

  /** Handles the list that a node has sent, as a response or a push. */
  received(bytes: Uint8Array): void {
    if (!this.#stopped) this.#ports.learn(decodeAddresses(bytes));
  }

  stop(): void {
    this.#stopped = true;
    this.#timer?.cancel();
  }

  #reconnectLater(): void {
    if (this.#stopped || this.#timer !== null) return;
    this.#timer = this.#ports.clock.setTimer(this.#waitMs, () => {
      this.#timer = null;
      this.#waitMs = backoffMs(this.#waitMs, 1, reconnectMaxMs);
      const { connect, nodes, rediscover } = this.#ports;
      // The next round connects to what it finds.
      rediscover?.().catch(() => undefined);
      void Promise.any(nodes().map(connect)).catch(() => {
        if (this.#connected.size === 0) this.#reconnectLater();
      });
    });
  }
}
