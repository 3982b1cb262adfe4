/**
 * The layers of a UDP packet, outside in: label, encryption, checksum, compression, compound, message.
 *
 * An error in an outer layer rejects the whole packet. An unreadable part of a compound is rejected alone, as in memberlist, so that an
 * unknown message of a newer peer does not cost the known messages next to it.
 */
import { bytesEqual, type Message, type RejectReason, type User } from '../core/messages.ts';
import { noBytes } from '../core/messages.ts';
import type { PacketCipher } from '../ports.ts';
import { crc32 } from './crc32.ts';
import { inflateLzw } from './lzw.ts';
import { deflateLzw } from './lzw-encode.ts';
import { decodeMessage, fieldsOf, userBytes, wireType } from './messages.ts';
import { Writer } from './msgpack.ts';
import { reasonOf, WireError } from './wire-error.ts';

export interface WireOptions {
  /** The label of the pool, encoded; empty for none. */
  readonly label: Uint8Array;
  readonly cipher: PacketCipher | undefined;
  /**
   * What to do with plaintext if there is a cipher. Default: `refuse`. `accept` is memberlist with `GossipVerifyIncoming` off, and
   * `send` also has `GossipVerifyOutgoing` off.
   */
  readonly plaintext?: 'refuse' | 'accept' | 'send' | undefined;
  /** Largest size of decompressed content. */
  readonly inflateBytesMax: number;
  /** Compress what we send over a stream, where that makes it smaller. */
  readonly compress?: boolean | undefined;
}

export interface DecodedPacket {
  readonly messages: readonly Message[];
  readonly rejected: readonly RejectReason[];
}

/** The cipher for what this member sends; undefined if it sends plaintext. */
export const outgoingCipher = ({ cipher, plaintext }: WireOptions): PacketCipher | undefined =>
  plaintext === 'send' ? undefined : cipher;

export const acceptsPlaintext = ({ cipher, plaintext = 'refuse' }: WireOptions): boolean =>
  !cipher || plaintext !== 'refuse';

/** Bytes that label, encryption and checksum add to any packet. */
export const envelopeBytes = (options: WireOptions): number =>
  (options.label.length > 0 ? 2 + options.label.length : 0) +
  (outgoingCipher(options)?.overheadBytes ?? checksumBytes);

const checksumBytes = 5;

/** An encoded message, or a user message. A user message is only a type byte and its payload, so no array is created to encode it. */
export type Part = Uint8Array | User;

const partBytes = (part: Part): number => (part instanceof Uint8Array ? part.length : userBytes(part));

const writePart = (writer: Writer, part: Part): Writer =>
  part instanceof Uint8Array ? writer.append(part) : writer.u8(wireType.user).append(part.payload);

/**
 * Deviation: memberlist compresses packets, too. That saves no packet, because they are filled before they are compressed, and it
 * takes a twentieth of the time in which a hundred members converge.
 * @param parts at most 255.
 * @returns the packet, which must not be changed: a packet of one part may be that part itself.
 */
export function encodePacket(parts: readonly Part[], checksum: boolean, options: WireOptions): Uint8Array {
  const { label } = options;
  const cipher = outgoingCipher(options);
  // Encrypted packets need no checksum, because the cipher's tag detects corruption.
  if (cipher) return withLabel(cipher.seal(bodyOf(parts), label), label);
  const [only] = parts;
  // Usually a ping or an ack: the encoded message is the packet.
  if (parts.length === 1 && only instanceof Uint8Array && !checksum) return withLabel(only, label);
  const writer = writeLabel(new Writer(), label);
  const start = writer.length;
  if (checksum) writer.u8(wireType.checksum).u32(0);
  const from = writer.length;
  writeBody(writer, parts);
  if (checksum) writer.putU32(start + 1, crc32(writer.view(from)));
  return writer.take();
}

// Bytes of a compress message besides its content: type, map, keys, algorithm, length.
const compressBytes = 15;

/** The body as a compress message if that is smaller, else unchanged. */
export function compressed(body: Uint8Array): Uint8Array {
  if (body.length <= compressBytes) return body;
  const content = deflateLzw(body);
  if (content.length + compressBytes >= body.length) return body;
  return new Writer().u8(wireType.compress).map(2).key('Algo').uint(0).key('Buf').raw(content).take();
}

function writeBody(writer: Writer, parts: readonly Part[]): Writer {
  if (parts.length === 1) return writePart(writer, parts[0] as Part);
  writer.u8(wireType.compound).u8(parts.length);
  for (const part of parts) writer.u16(partBytes(part));
  for (const part of parts) writePart(writer, part);
  return writer;
}

const bodyOf = (parts: readonly Part[]): Uint8Array => writeBody(new Writer(), parts).take();

export const withLabel = (body: Uint8Array, label: Uint8Array): Uint8Array =>
  label.length === 0 ? body : writeLabel(new Writer(), label).append(body).take();

const writeLabel = (writer: Writer, label: Uint8Array): Writer =>
  label.length === 0 ? writer : writer.u8(wireType.label).u8(label.length).append(label);

/** Decodes a packet. It never throws for the bytes of a peer. */
export function decodePacket(bytes: Uint8Array, options: WireOptions): DecodedPacket {
  const { label, cipher } = options;
  let isUnopened = false;
  try {
    const { label: found, rest } = splitLabel(bytes);
    if (!bytesEqual(found, label)) throw new WireError('label');
    const opened = cipher ? cipher.open(rest, label) : rest;
    // Nothing marks a packet as encrypted, so one that no key opens is either plaintext or has the wrong key.
    isUnopened = opened === null;
    if (isUnopened && !acceptsPlaintext(options)) throw new WireError('key');
    return readBody(opened ?? rest, options, 0);
  } catch (error) {
    const reason = reasonOf(error);
    return { messages: [], rejected: [isUnopened ? 'key' : reason] };
  }
}

/** Separates the label from the rest. @throws WireError `truncated` while the label is incomplete. */
export function splitLabel(bytes: Uint8Array): { readonly label: Uint8Array; readonly rest: Uint8Array } {
  if (bytes.length === 0) throw new WireError('truncated');
  if (bytes[0] !== wireType.label) return { label: noBytes, rest: bytes };
  const length = bytes[1];
  if (length === undefined || bytes.length < 2 + length) throw new WireError('truncated');
  if (length === 0) throw new WireError('label');
  return { label: bytes.subarray(2, 2 + length), rest: bytes.subarray(2 + length) };
}

// The allowed layers from outside to inside. Each may appear once, and only inside the ones before it.
const layers: readonly number[] = [wireType.checksum, wireType.compress, wireType.compound];

function readBody(bytes: Uint8Array, options: WireOptions, from: number): DecodedPacket {
  const [type] = bytes;
  const layer = type === undefined ? -1 : layers.indexOf(type);
  if (layer === -1) return { messages: [decodeMessage(bytes)], rejected: [] };
  if (layer < from) throw new WireError('nesting');
  if (type === wireType.compound) return readCompound(bytes);
  const inner = type === wireType.checksum ? checked(bytes) : inflate(bytes, options.inflateBytesMax);
  return readBody(inner, options, layer + 1);
}

function checked(bytes: Uint8Array): Uint8Array {
  if (bytes.length < checksumBytes) throw new WireError('truncated');
  const expected = new DataView(bytes.buffer, bytes.byteOffset, bytes.byteLength).getUint32(1);
  const body = bytes.subarray(checksumBytes);
  if (crc32(body) !== expected) throw new WireError('checksum');
  return body;
}

/** The content of a compress message (type byte included); valid until the next call. */
export function inflate(bytes: Uint8Array, bytesMax: number): Uint8Array {
  const fields = fieldsOf(bytes);
  if (fields.count('Algo', 255) !== 0) throw new WireError('compression');
  return inflateLzw(fields.bytes('Buf', bytes.length), bytesMax);
}

function readCompound(bytes: Uint8Array): DecodedPacket {
  const count = bytes[1];
  if (count === undefined || bytes.length < 2 + 2 * count) throw new WireError('truncated');
  const view = new DataView(bytes.buffer, bytes.byteOffset, bytes.byteLength);
  const messages: Message[] = [];
  const rejected: RejectReason[] = [];
  let at = 2 + 2 * count;
  for (let i = 0; i < count; i++) {
    const end = at + view.getUint16(2 + 2 * i);
    if (end > bytes.length) {
      rejected.push('truncated');
      break;
    }
    try {
      if (at < end && layers.includes(bytes[at] as number)) throw new WireError('nesting');
      messages.push(decodeMessage(bytes, at, end));
    } catch (error) {
      rejected.push(reasonOf(error));
    }
    at = end;
  }
  return { messages, rejected };
}
