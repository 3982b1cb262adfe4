/** @packageDocumentation Typed messages: zod schemas, encoded with msgpackr. */
export { defineMessage, type MessageType } from './codec/message-type.ts';
export { ObjectCodec, type ObjectCodecOptions } from './codec/object-codec.ts';
export { codecHashOf, RecordPacker, type RecordPackerOptions } from './codec/record-packer.ts';
