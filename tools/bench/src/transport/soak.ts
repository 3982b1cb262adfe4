/**
 * Reliable delivery over real sockets: one node posts numbered messages at all four priorities to another while their TCP connection
 * is repeatedly cut at random points. None may be lost, duplicated, or reordered within its priority.
 */
import { connect, createServer, type Socket } from 'node:net';
import { type Address, Prng } from '@cluster/core';
import type { Priority } from '@cluster/transport';
import { startTransport } from '@cluster/transport/node';
import type { Say } from '../measure.ts';
import { issueIdentities } from './pair.ts';
import { listening } from './contenders/raw.ts';

export interface SoakOptions {
  readonly messages: number;
  readonly reconnects: number;
  readonly seed: number;
}

export interface SoakResult {
  readonly ok: boolean;
  readonly messages: number;
  readonly reconnects: number;
  readonly lost: number;
  readonly deliveredTwice: number;
  readonly outOfOrder: number;
  readonly seconds: number;
}

const type = 64;
const lanes: readonly Priority[] = ['Critical', 'High', 'Normal', 'Low'];
/** In each message: its lane, and its number in the lane. */
const headBytes = 8;

export async function soakTransport(
  { messages, reconnects, seed }: SoakOptions,
  say: Say = () => undefined,
): Promise<SoakResult> {
  const startMs = performance.now();
  const identities = await issueIdentities(0);
  const tally = new Tally();
  const { nodeId: server, clusterName, tls } = identities.server;
  const bind = { host: '127.0.0.1', port: 0 };
  await using receiver = await startTransport(
    { nodeId: server, clusterName, tls, bind },
    { directory: { lookup: () => undefined } },
  );
  receiver.handle(type, (bytes) => tally.take(bytes));
  const wire = await Wire.to(receiver.local);
  const { client } = identities;
  await using sender = await startTransport(
    { nodeId: client.nodeId, clusterName, tls: client.tls, bind },
    { directory: { lookup: (nodeId) => (nodeId === server ? wire.address : undefined) } },
  );
  const link = { isUp: false, resumed: 0 };
  const stop = sender.onEvent(({ type: what, reason }) => {
    link.isUp = what === 'up';
    if (reason === 'resumed') link.resumed++;
  });
  const prng = Prng.fromSeed(seed);
  // Each cut falls somewhere within its own share of the messages: a message may be retransmitted at most three times.
  const share = messages / reconnects;
  let cuts = 0;
  let cutAt = share * prng.float() * 0.9;
  for (let sent = 0; sent < messages || link.resumed < reconnects;) {
    for (let i = 0; i < 256 && sent < Math.min(messages, share * (cuts + 1)); i++) {
      const lane = sent & 3;
      const bytes = new Uint8Array(headBytes + prng.below(256));
      const view = new DataView(bytes.buffer);
      view.setUint32(0, lane);
      view.setUint32(4, sent >>> 2);
      if (!sender.post(server, type, bytes, { priority: lanes[lane] })) break;
      sent++;
    }
    if (link.isUp && cuts === link.resumed && cuts < reconnects && tally.delivered >= cutAt) {
      wire.cut();
      cuts++;
      cutAt = share * (cuts + prng.float() * 0.9);
      if (cuts % 100 === 0)
        say(`${cuts} of ${reconnects} reconnects, ${tally.delivered} messages have arrived`);
    }
    await sender.ready(server);
    await new Promise((resolve) => void setImmediate(resolve));
  }
  // It is ordered after all messages of its priority; and messages that are no longer pending have arrived.
  for (const priority of lanes) await sender.send(server, type, probe, { priority, timeoutMs: 60_000 });
  stop();
  await sender.stop();
  await receiver.stop();
  await wire.close();
  const lost = messages - tally.delivered;
  const { deliveredTwice, outOfOrder } = tally;
  const seconds = (performance.now() - startMs) / 1000;
  const ok = lost === 0 && deliveredTwice === 0 && outOfOrder === 0;
  return { ok, messages, reconnects: link.resumed, lost, deliveredTwice, outOfOrder, seconds };
}

const probe = new Uint8Array(0);

/** Tracks the received messages by their numbers. */
class Tally {
  readonly #next = new Uint32Array(lanes.length);
  delivered = 0;
  deliveredTwice = 0;
  outOfOrder = 0;

  take(bytes: Uint8Array): void {
    if (bytes.length < headBytes) return;
    const view = new DataView(bytes.buffer, bytes.byteOffset);
    const lane = view.getUint32(0);
    const number = view.getUint32(4);
    const expected = this.#next[lane] as number;
    if (number < expected) {
      this.deliveredTwice++;
      return;
    }
    if (number > expected) this.outOfOrder++;
    this.#next[lane] = number + 1;
    this.delivered++;
  }
}

/** A TCP proxy that can cut the connection. */
class Wire {
  readonly address: Address;
  readonly #sockets = new Set<Socket>();
  readonly #server: ReturnType<typeof createServer>;

  private constructor(server: ReturnType<typeof createServer>, address: Address) {
    this.#server = server;
    this.address = address;
  }

  static async to({ host, port }: Address): Promise<Wire> {
    const server = createServer((near) => {
      const far = connect(port, host);
      near.pipe(far);
      far.pipe(near);
      wire.#keep(near, far);
      wire.#keep(far, near);
    });
    const { address } = await listening(server);
    const wire = new Wire(server, address);
    return wire;
  }

  /** Both ends see a reset; data in flight is lost. */
  cut(): void {
    for (const socket of this.#sockets) {
      // Node 20 never closes a socket that is reset while it is ending, and then spins when the process exits.
      if (socket.writableEnded) socket.destroy();
      else socket.resetAndDestroy();
    }
  }

  close(): Promise<void> {
    this.cut();
    return new Promise((resolve) => void this.#server.close(() => resolve()));
  }

  #keep(socket: Socket, other: Socket): void {
    this.#sockets.add(socket.setNoDelay(true));
    socket.on('error', () => undefined);
    socket.on('close', () => {
      this.#sockets.delete(socket);
      other.destroy();
    });
  }
}
