/**
 * The payloads of handshake frames, which peers exchange before they trust each other, and of errors. They are small
 * JSON texts, which are easy to read in a network capture, and are checked. Decoding never throws: it returns null for
 * bytes that are not valid.
 */
import * as z from 'zod';
import type { Refusal } from '../peer/lifecycle/refusal.ts';

/** First bytes of HELLO and HELLO_ACK, "CLTP": distinguishes this protocol from others that reach the port by mistake. */
const magic = [0x43, 0x4c, 0x54, 0x50] as const;

/** The largest payload before a peer is admitted. */
export const helloBytesMax = 16_384;

export const name = z
  .string()
  .regex(/^[A-Za-z0-9._-]{1,128}$/, 'letters, digits, ".", "_" and "-", at most 128');
export const printable = z.string().regex(/^[\x21-\x7e]{1,128}$/);

const u16 = z.int().min(0).max(0xffff);
const windowBytes = z.int().min(1024).max(0x3fff_ffff);

const limitsSchema = z.object({
  messageBytesMax: z.int().min(1024).max(0x7fff_ffff),
  /** Limits on unconsumed bytes: per priority, and for all but Critical together. */
  streamWindowBytes: windowBytes,
  sessionWindowBytes: windowBytes,
  /** Streams that the other side may have open concurrently. */
  streamsMax: u16.default(0),
  /** Bytes of one stream, and of all together, that may be sent and not yet read. */
  streamBufferBytes: windowBytes.default(1024),
  streamsBufferBytes: windowBytes.default(1024),
});

// Unknown keys are dropped, so that a later version can add some. Any other change needs a new version number.
const helloSchema = z.object({
  versionMin: u16,
  versionMax: u16,
  clusterName: name,
  /** The id of the sender: a node or a client. */
  nodeId: name,
  /** The id of the node that the sender wants to reach. */
  expectedId: name,
  /** New with every start of the process: a session never outlives it. */
  bootId: name,
  capabilities: z.array(name).max(64).readonly(),
  /** Which of the connections between the two this is. */
  line: z.enum(['control', 'bulk']).default('control'),
  /** The limits of the sender. */
  limits: limitsSchema,
  /** Hash of each codec's fixed structures, by the codec's name. */
  codecHashes: z.record(printable, printable).refine((hashes) => Object.keys(hashes).length <= 64),
  /** HELLO: the session to resume, or null. HELLO_ACK: the session from now on. */
  sessionId: name.nullable(),
  /**
   * HELLO: the ID of a new session, in case that one cannot be resumed. It stays the same until the dialler has seen a response: a
   * listener whose HELLO_ACK was lost may have sent messages after it, and finds them again under this ID. HELLO_ACK: what the
   * listener has proposed in its own HELLO, which this connection has made void and which may still arrive.
   */
  proposedId: name.nullable(),
  /** The last sequence received in `sessionId`; the peer resends what follows. */
  received: z.int().min(0).max(0xffff_ffff),
});

/** The first message from each side of a connection. */
export type Hello = Readonly<z.output<typeof helloSchema>>;
/** What a node announces about itself in HELLO, and compares with the other side's HELLO. */
export type LocalParty = Pick<
  Hello,
  'clusterName' | 'nodeId' | 'bootId' | 'capabilities' | 'limits' | 'codecHashes'
>;
/** The limits that a peer announces. */
export type PeerLimits = Readonly<Hello['limits']>;
/** The limits that a node announces to its peers, taken from its settings. */
export const limitsOf = (settings: PeerLimits): PeerLimits => limitsSchema.parse(settings, { jitless: true });

// Strings from a peer appear in logs and terminals, so control characters are removed.
const peerText = (max: number) =>
  z
    .string()
    .max(max)
    .transform((text) => text.replaceAll(/\p{Cc}/gu, ' '));

// Lazy, because schemas take heap, and a healthy transport never needs these two.
const refusalSchema = z.lazy(() =>
  z.object({ code: z.string().regex(/^[A-Z0-9_]{1,64}$/), reason: peerText(1024) }),
);

const remoteErrorSchema = z.lazy(() => z.object({ code: peerText(128), message: peerText(8192) }));
export type RemoteError = z.output<typeof remoteErrorSchema>;

const encoder = new TextEncoder();
const decoder = new TextDecoder('utf-8', { fatal: true });

export function encodeHello(hello: Hello): Uint8Array {
  const body = encoder.encode(JSON.stringify(hello));
  const bytes = new Uint8Array(magic.length + body.length);
  bytes.set(magic);
  bytes.set(body, magic.length);
  return bytes;
}

export function decodeHello(bytes: Uint8Array): Hello | null {
  if (!magic.every((byte, i) => bytes[i] === byte)) return null;
  return parse(helloSchema, bytes.subarray(magic.length));
}

export function encodeRefusal({ code, reason }: Refusal): Uint8Array {
  return encoder.encode(JSON.stringify({ code, reason: reason.slice(0, 1024) }));
}

export function decodeRefusal(bytes: Uint8Array): Refusal | null {
  return parse(refusalSchema, bytes);
}

export function encodeRemoteError({ code, message }: RemoteError): Uint8Array {
  return encoder.encode(JSON.stringify({ code: code.slice(0, 128), message: message.slice(0, 8192) }));
}

/** Decodes an error. If it cannot be read, a general error is returned. */
export function decodeRemoteError(bytes: Uint8Array): RemoteError {
  return (
    parse(remoteErrorSchema, bytes) ?? {
      code: 'UNKNOWN',
      message: 'the peer sent a malformed error',
    }
  );
}

function parse<T>(schema: z.ZodType<T>, bytes: Uint8Array): T | null {
  try {
    const result = schema.safeParse(JSON.parse(decoder.decode(bytes)), { jitless: true });
    return result.success ? result.data : null;
  } catch {
    return null;
  }
}
