/** A Raft channel over anything with the shape of `@cluster/transport`, which this package does not import. */
import { calls } from './arguments.ts';
import type { ChannelLinks, RaftChannel } from './ports.ts';

/** The methods of a transport that {@link channelOver} uses. */
export interface ChannelTransport {
  /** Sends a one-way message, which may be lost. */
  post(
    to: string,
    typeId: number,
    bytes: Uint8Array,
    options: { readonly priority: 'High' | 'Critical' },
  ): unknown;
  /** Registers the handler of a message type. `from` must be authenticated. */
  handle(
    typeId: number,
    handler: (bytes: Uint8Array, context: { readonly from: string }) => void,
    options: { readonly roles: readonly 'node'[]; readonly lent: true },
  ): unknown;
  /** Reports a lost connection as an event of type `down`. */
  onEvent?(listener: (event: { readonly type: string; readonly peer: string }) => void): unknown;
  /** The latency and congestion of each link. A transport that has it must also accept the priority `Critical`. */
  readonly links?: ChannelLinks | undefined;
}

/** Options of {@link channelOver}. */
export interface ChannelOverOptions {
  /** The transport's message type for Raft messages, the same on all nodes. Default: 64. */
  readonly typeId?: number | undefined;
}

/**
 * Creates a Raft channel over a transport. Only peers with a node certificate can send Raft messages, and a lost
 * connection to the leader triggers an election without waiting for the election timeout.
 *
 * Call it once per transport and `typeId`. A replica that is restarted in the same process reuses the channel.
 *
 * @throws ClusterError `RAFT_ARGUMENT_INVALID`, or the transport's error if `typeId` already has a handler.
 */
export function channelOver(transport: ChannelTransport, options: ChannelOverOptions = {}): RaftChannel {
  calls.check('channelOver', { transport }, options);
  const { typeId = 64 } = options;
  let receive: ((from: string, bytes: Uint8Array) => void) | undefined;
  let lost: ((peer: string) => void) | undefined;
  // The replica copies what it keeps, so the transport can lend its buffer.
  transport.handle(typeId, (bytes, { from }) => receive?.(from, bytes), { roles: ['node'], lent: true });
  transport.onEvent?.(({ type, peer }) => {
    if (type === 'down') lost?.(peer);
  });
  return {
    send: (to, bytes, isUrgent) =>
      transport.post(to, typeId, bytes, { priority: isUrgent === true ? 'Critical' : 'High' }),
    ...(transport.links && { links: transport.links }),
    onMessage: (listener) => void (receive = listener),
    ...(transport.onEvent && { onPeerLost: (listener: (peer: string) => void) => void (lost = listener) }),
  };
}
