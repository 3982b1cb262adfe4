/** Contenders that pack their messages with `ObjectCodec`, which also checks each of them at both ends. */
import { ObjectCodec } from '@cluster/transport/codec';
import * as z from 'zod';
import type { Contender } from '../contender.ts';
import type { Codec } from '../message.ts';

const Message = z.strictObject({
  t: z.number(),
  id: z.number(),
  k: z.string().max(100),
  p: z.instanceof(Uint8Array<ArrayBufferLike>),
});
const objects = new ObjectCodec({ name: 'bench', version: 1, kinds: { Message } });

const codec: Codec = {
  encode: (message, isBorrowed) =>
    isBorrowed ? objects.lend('Message', message) : objects.encode('Message', message),
  decode: (bytes) => objects.decode('Message', bytes),
};

export const withObjects = (contender: Contender): Contender => ({ ...contender, codec });
