/** @packageDocumentation Typed messages: zod schemas, encoded with msgpackr. */
export { defineMessage, type MessageType } from './codec/message-type.ts';
export { ObjectCodec, type ObjectCodecOptions } from './codec/object-codec.ts';
