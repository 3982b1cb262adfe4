/** `@cluster/transport` as shipped: mutual TLS, reliable, every default. */
import type { HandlerOptions, Priority, Transport } from '@cluster/transport';
import { startTransport } from '@cluster/transport/node';
import type { StartOptions } from '@cluster/transport/node/support';
import { type Contender, type Place, serverId } from '../contender.ts';

/** 64 and up are free for applications. */
const types = { post: 64, request: 65 } as const;

const options = ({ role, nodeId, clusterName, tls }: Place): StartOptions => ({
  nodeId,
  clusterName,
  tls,
  // A client only dials.
  bind: role === 'node' ? { host: '127.0.0.1', port: 0 } : null,
});

const nothing = new Uint8Array(0);

/** @param isDue whether the sender checks for backpressure before this message. */
const contender = (
  copies: boolean,
  handling: HandlerOptions,
  isDue: (bytes: Uint8Array) => boolean,
): Contender => ({
  copies,
  listen: async (place, receive) => {
    const transport: Transport = await startTransport(options(place), {
      directory: { lookup: () => undefined },
    });
    transport.handle(types.post, (bytes) => void receive(bytes), handling);
    transport.handle(types.request, (bytes) => receive(bytes) ?? nothing, handling);
    return { address: transport.local };
  },
  connect: async (place, server, onAnswer) => {
    const transport = await startTransport(options(place), {
      directory: { lookup: (nodeId) => (nodeId === serverId ? server : undefined) },
    });
    await transport.ping(serverId);
    const ask = (bytes: Uint8Array, priority?: Priority): void =>
      void transport.request(serverId, types.request, bytes, priority && { priority }).then(onAnswer);
    return {
      post: (bytes) => {
        if (isDue(bytes) && !transport.isReady(serverId)) return false;
        return transport.post(serverId, types.post, bytes);
      },
      ready: () => transport.ready(serverId),
      ask,
    };
  },
});

/** As in the first example of the README: handlers without options, and a new buffer for each message. */
export const ours = contender(false, {}, () => true);

/** How often a sender of small messages checks for backpressure: a few extra messages make no difference. */
const readyEvery = 8;
const largeBytes = 4096;
let posts = 0;

/** With every optimization: handlers that borrow their bytes, and messages encoded into a reused buffer. */
export const oursBorrowed = contender(
  true,
  { lent: true },
  ({ length }) => length >= largeBytes || ++posts % readyEvery === 0,
);
