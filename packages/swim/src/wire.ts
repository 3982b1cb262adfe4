/** Encodes and decodes messages. All checks of a peer's bytes are here, and none of them lets an exception out. */
export { dialable, hostBytes, parseAddress } from './wire/addresses.ts';
export { expectsLabel, isOurs } from './wire/former-version.ts';
export {
  decodeMessage,
  encodeMessage,
  nameBytesMax,
  sharedBytes,
  type SkippedRecord,
  userBytes,
} from './wire/messages.ts';
export {
  decodeCoordinate,
  decodeKeyAnswer,
  decodeKeyRequest,
  decodeNameAnswer,
  decodeSerf,
  decodeSerfState,
  encodeCoordinate,
  encodeKeyAnswer,
  encodeKeyRequest,
  encodeNameAnswer,
  encodeSerf,
  encodeSerfState,
  type KeyAnswer,
} from './wire/serf.ts';
export { decodeMetadata, encodeMetadata, isMetadata } from './wire/metadata.ts';
export {
  decodeTags,
  encodeTags,
  metaBytesMax,
  metadataTag,
  metadataTagValue,
  type Tags,
} from './wire/meta.ts';
export { isWithin, type Network, parseNetwork } from './wire/networks.ts';
export {
  type DecodedPacket,
  decodePacket,
  encodePacket,
  envelopeBytes,
  type WireOptions,
} from './wire/packet.ts';
export {
  encodePushPull,
  encodeStreamError,
  encodeStreamUser,
  sealAnswer,
  sealStream,
  StreamDecoder,
  type StreamMessage,
  type StreamOptions,
} from './wire/stream.ts';
