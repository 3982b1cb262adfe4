/**
 * Message types beyond the manager's reserved range. They share one transport type, and their payload starts with their
 * own 16-bit number. They therefore cannot collide with an application's types.
 */
import { ClusterError } from '@cluster/core';
import type { ByteResponder, MessengerComponent, PeerContext } from './ports.ts';

/** The transport type that carries all extended types. */
export const envelopeTypeId = 31;
/** Above every transport type. */
const firstId = 0x1_0000;

/** The type ID of extended message `number`, 0 to 65,535. */
export const extended = (number: number): number => firstId + number;

/** The payload of `envelopeTypeId` for an extended message. */
export function enveloped(typeId: number, bytes: Uint8Array): Uint8Array {
  const envelope = new Uint8Array(2 + bytes.length);
  new DataView(envelope.buffer).setUint16(0, typeId - firstId);
  envelope.set(bytes, 2);
  return envelope;
}

/** Uses the transport's codes, so that a sender sees no difference between the two kinds of type. */
const rejection = (code: string, message: string): ClusterError =>
  new ClusterError({ code, fault: 'peer', message, advice: 'The message was not handled.' });

/**
 * A messenger whose `handle`, `request` and `deliver` also accept extended types.
 * @param isPending whether this node is starting, and may still register a handler for the type.
 */
export function withExtendedTypes(
  messenger: MessengerComponent,
  isPending: (typeId: number) => boolean = () => false,
): MessengerComponent {
  const handlers = new Map<number, { roles: readonly PeerContext['role'][]; handler: ByteResponder }>();
  const open: ByteResponder = (bytes, peer) => {
    const [high, low] = bytes;
    const number = high === undefined || low === undefined ? null : high * 256 + low;
    const found = number === null ? undefined : handlers.get(extended(number));
    if (found === undefined)
      throw rejection(
        number !== null && isPending(extended(number)) ? 'TRANSPORT_PEER_STARTING' : 'TRANSPORT_UNKNOWN_TYPE',
        `No handler for extended message type ${number}.`,
      );
    if (!found.roles.includes(peer.role))
      throw rejection(
        'TRANSPORT_NOT_AUTHORIZED',
        `A ${peer.role} may not send extended message type ${number}.`,
      );
    return found.handler(bytes.subarray(2), peer);
  };
  return {
    ...messenger,
    handle: (typeId, roles, handler, options) => {
      if (typeId < firstId) return messenger.handle(typeId, roles, handler, options);
      if (handlers.has(typeId))
        throw rejection(
          'TRANSPORT_TYPE_INVALID',
          `Extended message type ${typeId - firstId} already has a handler.`,
        );
      if (handlers.size === 0) messenger.handle(envelopeTypeId, ['node', 'client'], open);
      handlers.set(typeId, { roles, handler });
    },
    request: (to, typeId, bytes, options) =>
      typeId < firstId
        ? messenger.request(to, typeId, bytes, options)
        : messenger.request(to, envelopeTypeId, enveloped(typeId, bytes), options),
    deliver: (to, typeId, bytes, options) =>
      typeId < firstId
        ? messenger.deliver(to, typeId, bytes, options)
        : messenger.deliver(to, envelopeTypeId, enveloped(typeId, bytes), options),
  };
}
