/** Encodes and decodes single messages: a type byte, then a msgpack map with Go's field names, sorted. */
import type { Address } from '@cluster/core';
import type { Message, PeerRecord, PeerState, PingSource, RejectReason, User } from '../core/messages.ts';
import { noBytes } from '../core/messages.ts';
import { addressOf, hostBytes } from './addresses.ts';
import { DecodeCache } from './decode-cache.ts';
import { metaBytesMax } from './meta.ts';
import { Reader, textOf, type Value, Writer } from './msgpack.ts';
import { reasonOf, WireError } from './wire-error.ts';

export const wireType = {
  ping: 0,
  indirectPing: 1,
  ack: 2,
  suspect: 3,
  alive: 4,
  dead: 5,
  pushPull: 6,
  compound: 7,
  user: 8,
  compress: 9,
  encrypt: 10,
  nack: 11,
  checksum: 12,
  error: 13,
  label: 244,
} as const;

/** Longest member name, in bytes. */
export const nameBytesMax = 128;
/**
 * Longest name in messages from members that need not be in the table. memberlist has no limit for names. A member whose name is too
 * long for our table is still in the pool, and would declare us dead if we did not ack its pings.
 */
export const mentionBytesMax = 1024;
// oxlint-disable-next-line no-control-regex -- control characters are what is being refused
const nameForm = /^[^\u0000-\u001f\u007f]+$/;
const peerStates: readonly PeerState[] = ['alive', 'suspect', 'dead', 'left'];

/** A member's name. @throws WireError */
export function nameOf(bytes: Uint8Array): string {
  if (bytes.length > nameBytesMax) throw new WireError('too_large');
  const name = textOf(bytes);
  if (!nameForm.test(name)) throw new WireError('field');
  return name;
}

/** The fields of a received map, checked one by one. */
export class Fields {
  readonly #map: ReadonlyMap<string, Value>;

  constructor(map: ReadonlyMap<string, Value>) {
    this.#map = map;
  }

  /** An integer in [0, max]. */
  count(name: string, max: number, reason: RejectReason = 'field'): number {
    const value = this.#map.get(name);
    if (typeof value !== 'number' || !Number.isInteger(value) || value < 0) throw new WireError('field');
    if (value > max) throw new WireError(reason);
    return value;
  }

  u32(name: string): number {
    return this.count(name, 0xffff_ffff);
  }

  value(name: string): Value | undefined {
    return this.#map.get(name);
  }

  /** False when absent, as in Go. */
  flag(name: string): boolean {
    const value = this.#map.get(name) ?? false;
    if (typeof value !== 'boolean') throw new WireError('field');
    return value;
  }

  /** A copy, so that storing it does not keep the whole packet in memory; empty when absent or nil. */
  bytes(name: string, max: number): Uint8Array {
    const bytes = this.#raw(name, max);
    return bytes.length === 0 ? noBytes : bytes.slice();
  }

  #raw(name: string, max: number): Uint8Array {
    const value = this.#map.get(name) ?? noBytes;
    if (!(value instanceof Uint8Array)) throw new WireError('field');
    if (value.length > max) throw new WireError('too_large');
    return value;
  }

  /** Like `bytes`, but equal values share one array. For values that are stored for every member. */
  #shared(name: string, max: number): Uint8Array {
    return sharedBytes(this.#raw(name, max));
  }

  text(name: string, max: number): string {
    return textOf(this.#raw(name, max));
  }

  name(field: string): string {
    return nameOf(this.bytes(field, nameBytesMax));
  }

  /** An address to send to, so port 0 is refused. */
  address(hostField: string, portField: string): Address {
    const host = this.#raw(hostField, 16);
    const port = this.count(portField, 65_535);
    if (port === 0) throw new WireError('address');
    return addressOf(host, port);
  }

  source(): PingSource | null {
    if (this.#raw('SourceAddr', 16).length === 0) return null;
    const node = this.text('SourceNode', mentionBytesMax);
    return { address: this.address('SourceAddr', 'SourcePort'), node };
  }

  meta(): Uint8Array {
    return this.#shared('Meta', metaBytesMax);
  }

  vsn(): Uint8Array {
    const vsn = this.#shared('Vsn', 6);
    if (vsn.length === 0) return vsn;
    const [pmin, pmax] = vsn;
    if (vsn.length !== 6 || pmin === 0 || pmax === 0 || (pmin as number) > (pmax as number))
      throw new WireError('versions');
    return vsn;
  }
}

/** The fields of a message that is a type byte and a map. @throws WireError */
export const fieldsOf = (bytes: Uint8Array): Fields => new Fields(new Reader(bytes, 1, bytes.length).map());

/** Decodes one message without the outer layers. Callers share the result, and must not change it. @throws WireError */
export function decodeMessage(bytes: Uint8Array, from = 0, to = bytes.length): Message {
  if (from >= to) throw new WireError('truncated');
  const type = bytes[from] as number;
  if (type === wireType.user) return users.get(bytes, readUser, from, to);
  if (!decoded.has(type)) throw new WireError('type');
  if (isClaim(type)) return claims.get(bytes, decodeBody, from, to);
  return decodeBody(from === 0 && to === bytes.length ? bytes : bytes.subarray(from, to));
}

const decodeBody = (bytes: Uint8Array): Message => decodeFields(bytes[0] as number, fieldsOf(bytes));

// A copy and not a view, because the engine stores the bytes of a short array within its object, unless its buffer is accessed.
const readUser = (bytes: Uint8Array): Message => ({ type: 'user', payload: bytes.slice(1) });

const isClaim = (type: number): boolean =>
  type === wireType.alive || type === wireType.suspect || type === wireType.dead;
const claims = new DecodeCache<Message>(16_384);
const users = new DecodeCache<Message>(16_384);
const records = new DecodeCache<PeerRecord>(16_384);
// The Meta and the versions of members.
const sharedArrays = new DecodeCache<Uint8Array>(16_384);
const unchanged = (bytes: Uint8Array): Uint8Array => bytes;

/** Usually returns the same array for equal bytes, so that they are stored once and compared quickly. It must not be changed. */
export const sharedBytes = (bytes: Uint8Array): Uint8Array =>
  bytes.length === 0 ? noBytes : sharedArrays.get(bytes, unchanged);

const decoded: ReadonlySet<number> = new Set([
  wireType.ping,
  wireType.indirectPing,
  wireType.ack,
  wireType.nack,
  wireType.suspect,
  wireType.alive,
  wireType.dead,
]);

export function decodeFields(type: number, fields: Fields): Message {
  switch (type) {
    case wireType.ping:
      return {
        type: 'ping',
        seqNo: fields.u32('SeqNo'),
        node: fields.text('Node', mentionBytesMax),
        source: fields.source(),
      };
    case wireType.indirectPing:
      return {
        type: 'indirectPing',
        seqNo: fields.u32('SeqNo'),
        target: fields.address('Target', 'Port'),
        node: fields.text('Node', mentionBytesMax),
        nack: fields.flag('Nack'),
        source: fields.source(),
      };
    case wireType.ack:
      return { type: 'ack', seqNo: fields.u32('SeqNo'), payload: fields.bytes('Payload', 65_535) };
    case wireType.nack:
      return { type: 'nack', seqNo: fields.u32('SeqNo') };
    case wireType.alive:
      return {
        type: 'alive',
        incarnation: fields.u32('Incarnation'),
        node: fields.name('Node'),
        address: fields.address('Addr', 'Port'),
        meta: fields.meta(),
        vsn: fields.vsn(),
      };
    case wireType.suspect:
    case wireType.dead:
      return {
        type: type === wireType.dead ? 'dead' : 'suspect',
        incarnation: fields.u32('Incarnation'),
        node: fields.name('Node'),
        from: fields.text('From', mentionBytesMax),
      };
    default:
      throw new WireError('type');
  }
}

/** A record of a push/pull that was skipped, so that one invalid record does not cost the others. */
export interface SkippedRecord {
  /** The name as far as it can be read. For the log only. */
  readonly name: string;
  readonly reason: RejectReason;
}

/**
 * Decodes the next record of a push/pull. Most records are cached, because they rarely change and all peers have the same ones.
 * @throws WireError when the record is incomplete, or its end cannot be found.
 */
export function decodePeer(bytes: Uint8Array, reader: Reader): PeerRecord | SkippedRecord {
  const from = reader.offset;
  reader.skip();
  try {
    return records.get(bytes, readPeer, from, reader.offset);
  } catch (error) {
    return { name: legibleName(bytes.subarray(from, reader.offset)), reason: reasonOf(error) };
  }
}

/** The member's name in an invalid record, as far as it can be read. */
function legibleName(bytes: Uint8Array): string {
  const name = new Reader(bytes, 0, bytes.length).map().get('Name');
  return name instanceof Uint8Array ? new TextDecoder().decode(name.subarray(0, nameBytesMax)) : '';
}

function readPeer(bytes: Uint8Array): PeerRecord {
  const fields = new Fields(new Reader(bytes, 0, bytes.length).map());
  return {
    name: fields.name('Name'),
    address: fields.address('Addr', 'Port'),
    meta: fields.meta(),
    incarnation: fields.u32('Incarnation'),
    state: peerStates[fields.count('State', 3)] as PeerState,
    vsn: fields.vsn(),
  };
}

// Cached, because every ping carries our own address.
const addresses = new WeakMap<Address, Uint8Array>();

function addressBytes(address: Address): Uint8Array {
  const known = addresses.get(address);
  if (known !== undefined) return known;
  const bytes = hostBytes(address.host);
  if (bytes === undefined) throw new Error(`${address.host} is a name, not an address`);
  addresses.set(address, bytes);
  return bytes;
}

function writeSource(writer: Writer, source: PingSource | null): Writer {
  if (source === null) return writer;
  writer.key('SourceAddr').raw(addressBytes(source.address));
  return writer.key('SourceNode').text(source.node).key('SourcePort').uint(source.address.port);
}

/** Encodes one message, for a packet of its own or as a part of a compound. */
export function encodeMessage(message: Message): Uint8Array {
  const writer = new Writer();
  switch (message.type) {
    case 'ping':
      writer.u8(wireType.ping).map(message.source === null ? 2 : 5);
      writer.key('Node').text(message.node).key('SeqNo').uint(message.seqNo);
      return writeSource(writer, message.source).take();
    case 'indirectPing':
      writer.u8(wireType.indirectPing).map(message.source === null ? 5 : 8);
      writer
        .key('Nack')
        .bool(message.nack)
        .key('Node')
        .text(message.node)
        .key('Port')
        .uint(message.target.port);
      writer.key('SeqNo').uint(message.seqNo);
      writeSource(writer, message.source);
      return writer.key('Target').raw(addressBytes(message.target)).take();
    case 'ack':
      writer.u8(wireType.ack).map(2).key('Payload').raw(message.payload);
      return writer.key('SeqNo').uint(message.seqNo).take();
    case 'nack':
      return writer.u8(wireType.nack).map(1).key('SeqNo').uint(message.seqNo).take();
    case 'alive':
      writer.u8(wireType.alive).map(6).key('Addr').raw(addressBytes(message.address));
      writer.key('Incarnation').uint(message.incarnation).key('Meta').raw(message.meta);
      writer.key('Node').text(message.node).key('Port').uint(message.address.port);
      return writer.key('Vsn').raw(message.vsn).take();
    case 'suspect':
    case 'dead':
      writer.u8(wireType[message.type]).map(3).key('From').text(message.from);
      return writer.key('Incarnation').uint(message.incarnation).key('Node').text(message.node).take();
    case 'user':
      return writer.u8(wireType.user).append(message.payload).take();
  }
}

/** Encoded length of a user message, computed without encoding it, because this runs often. */
export const userBytes = ({ payload }: User): number => 1 + payload.length;

export function writePeer(writer: Writer, peer: PeerRecord): void {
  writer.map(7).key('Addr').raw(addressBytes(peer.address)).key('Incarnation').uint(peer.incarnation);
  writer.key('Meta').raw(peer.meta).key('Name').text(peer.name).key('Port').uint(peer.address.port);
  writer.key('State').uint(peerStates.indexOf(peer.state)).key('Vsn').raw(peer.vsn);
}
