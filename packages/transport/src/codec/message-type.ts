/**
 * Typed messages: zod schemas for a request and its response, encoded as standard MessagePack maps. Field names are on the wire, so a
 * schema can gain optional fields during a rolling upgrade.
 */
import { ClusterError } from '@cluster/core';
import { decodeMsgpack, describeError } from '@cluster/core/support';
import { Packr } from 'msgpackr';
import * as z from 'zod';
import { calls } from '../arguments.ts';
import type { HandlerOptions, MessageContext } from '../handlers.ts';
import type { SendOptions } from '../peer/calls.ts';
import type { Transport } from '../transport.ts';
import { cannotDecode, cannotEncode, firstIssue } from './errors.ts';
import { packValue } from './packing.ts';
import { unsupportedSchema } from './schema-rules.ts';

/** A message type with schemas. Its methods mirror those of `Transport`, and take the transport as their first argument. */
export interface MessageType<Request, Response> {
  readonly typeId: number;
  /** Registers the handler. An invalid request never reaches it: the caller gets `remoteCode` `TRANSPORT_CODEC_REFUSED`. */
  handle(
    transport: Pick<Transport, 'handle'>,
    handler: (request: Request, context: MessageContext) => Response | Promise<Response>,
    options?: Omit<HandlerOptions, 'lent'>,
  ): void;
  /** Sends a request and resolves to the validated response. @throws ClusterError `TRANSPORT_CODEC_*`, or as `Transport.request`. */
  request(
    transport: Pick<Transport, 'request'>,
    to: string,
    request: Request,
    options?: SendOptions,
  ): Promise<Response>;
  /** Sends a message and resolves when the handler has finished, or on arrival with `ack: 'received'`. */
  send(
    transport: Pick<Transport, 'send'>,
    to: string,
    request: Request,
    options?: Parameters<Transport['send']>[3],
  ): Promise<void>;
  /** Sends a one-way message. Returns false if it was dropped. @throws ClusterError `TRANSPORT_CODEC_INVALID` */
  post(
    transport: Pick<Transport, 'post'>,
    to: string,
    request: Request,
    options?: Parameters<Transport['post']>[3],
  ): boolean;
}

const packr = new Packr({ useRecords: false, variableMapSize: true, copyBuffers: true });
/** Without records, the 64 structure IDs are the integers 64 to 127, which have no fields. */
const noStructures = Array.from({ length: 64 }, () => 0);
/** The transport enforces its own `messageBytesMax`. This is the largest value of that setting. */
const packOptions = { bytesMax: 64 * 1024 * 1024, isExact: true, omitsUndefined: true };

/**
 * Defines a message type. Both sides validate each value. Values may contain null, booleans, numbers, 64-bit bigints, strings,
 * Uint8Arrays, arrays and plain objects. The sender rejects anything else, so use `z.codec` for other types, such as dates.
 *
 * @param typeId 64 to 65,535. Raft and the manager use the lower IDs.
 * @param response omit it if the handler returns nothing.
 * @throws ClusterError `TRANSPORT_ARGUMENT_INVALID`
 */
export function defineMessage<Request, Response = void>(
  typeId: number,
  request: z.ZodType<Request>,
  response?: z.ZodType<Response>,
): MessageType<Request, Response> {
  calls.check('defineMessage', { typeId, schema: request });
  if (response !== undefined) calls.check('defineMessage', { schema: response });
  const requestName = `the request of message type ${typeId}`;
  const responseName = `the response of message type ${typeId}`;
  return {
    typeId,
    handle(transport, handler, options) {
      calls.check('handle', { handler });
      const run = async (bytes: Uint8Array, context: MessageContext): Promise<Uint8Array | void> => {
        const result = await handler(decode(request, bytes, requestName, 'useless'), context);
        return response === undefined ? undefined : encode(response, result, responseName);
      };
      // The request is decoded, with copies of its binary fields, before the first `await`.
      transport.handle(typeId, run, { ...options, lent: true });
    },
    async request(transport, to, value, options) {
      const bytes = await transport.request(to, typeId, encode(request, value, requestName), options);
      return (
        response === undefined ? undefined : decode(response, bytes, responseName, 'unsafe')
      ) as Response;
    },
    send: async (transport, to, value, options) =>
      transport.send(to, typeId, encode(request, value, requestName), options),
    post: (transport, to, value, options) =>
      transport.post(to, typeId, encode(request, value, requestName), options),
  };
}

/** Runs the schema backwards, which also strips unknown fields. `undefined` is encoded as no bytes. */
function encode<T>(schema: z.ZodType<T>, value: T, name: string): Uint8Array {
  try {
    const encoded = z.safeEncode(schema, value);
    if (!encoded.success) throw cannotEncode(name, firstIssue(encoded.error));
    const lost = lostInCopy(value, encoded.data);
    if (lost !== null) throw cannotEncode(name, `it contains ${lost}, which would not arrive equal`);
    return new Uint8Array(encoded.data === undefined ? [] : packValue(packr, encoded.data, packOptions));
  } catch (error) {
    // By name: the schema may come from another copy of zod, and its `core` namespace would put sixty locales into the bundle.
    if (error instanceof Error && error.name === 'ZodEncodeError')
      throw unsupportedSchema(name, 'a transform cannot be reversed for encoding; use z.codec');
    throw ClusterError.is(error) ? error : cannotEncode(name, describeError(error));
  }
}

/** What zod has silently omitted from the objects that it copies, so that the packer never sees it. */
function lostInCopy(given: unknown, copy: unknown): string | null {
  if (given === copy || typeof given !== 'object' || typeof copy !== 'object') return null;
  if (given === null || copy === null || ArrayBuffer.isView(copy)) return null;
  if (Object.hasOwn(given, '__proto__')) return 'the key __proto__';
  const keys = Object.keys(copy);
  if (keys.length === 0 && !Array.isArray(copy)) {
    const type = Object.prototype.toString.call(given).slice('[object '.length, -1);
    const isEmpty = (given instanceof Map || given instanceof Set) && given.size === 0;
    return type === 'Object' || type === 'Array' || isEmpty ? null : `an instance of ${type}`;
  }
  for (const key of keys) {
    const lost = lostInCopy(Reflect.get(given, key), Reflect.get(copy, key));
    if (lost !== null) return lost;
  }
  return null;
}

function decode<T>(schema: z.ZodType<T>, bytes: Uint8Array, name: string, retry: 'useless' | 'unsafe'): T {
  let value: unknown;
  try {
    value = bytes.length === 0 ? undefined : decodeMsgpack(packr, bytes, noStructures);
  } catch (error) {
    throw cannotDecode(name, describeError(error), retry);
  }
  const parsed = schema.safeParse(value);
  if (!parsed.success) throw cannotDecode(name, firstIssue(parsed.error), retry);
  return parsed.data;
}
