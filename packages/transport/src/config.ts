/** Configuration of the transport: every default, unit, range and relation. */
import { parseConfig } from '@cluster/core';
import * as z from 'zod';
import { name, printable } from './wire/messages.ts';
import {
  batchCapability,
  bulkCapability,
  deflateCapability,
  stopCapability,
} from './peer/lifecycle/identity.ts';

const kibi = 1024;
const mebi = 1024 * kibi;

/** Empty, except while a schema is made. */
const inRange = new Map<string, z.ZodInt>();
/** A whole number with its default and range. Settings of the same range share a schema, which takes some kilobytes. */
function integer(fallback: number, min: number, max = Number.MAX_SAFE_INTEGER): z.ZodDefault<z.ZodInt> {
  const range = `${min} ${max}`;
  const number = inRange.get(range) ?? z.int().min(min).max(max);
  inRange.set(range, number);
  return number.default(fallback);
}
const bytes = (fallback: number, min: number, max?: number): z.ZodDefault<z.ZodInt> =>
  integer(fallback, min, max).meta({ unit: 'bytes' });
const ms = (fallback: number, min: number, max: number): z.ZodDefault<z.ZodInt> =>
  integer(fallback, min, max).meta({ unit: 'ms' });

/** Settings of which the first must not be over the second. */
const ordered = [
  ['backoffMinMs', 'backoffMaxMs'],
  ['compressionBytesMin', 'compressionBytesMax'],
  ['streamBufferBytes', 'streamsBufferBytes'],
  ['streamWindowBytes', 'sessionWindowBytes'],
] as const;

const defineSchema = () =>
  z
    .strictObject({
      nodeId: name.describe('The id in the certificate: of a node, or of a client that only dials.'),
      clusterName: name.describe('Must equal the cluster in every certificate.'),
      bind: z
        .object({ host: z.string().min(1), port: z.int().min(0).max(65_535) })
        .nullable()
        .describe('Where to listen; port 0 takes a free one; null: dial only.'),
      codecHashes: z
        .record(printable, printable)
        .default({})
        .describe("Hash of each message codec's structures; peers that differ refuse each other."),
      messageBytesMax: bytes(16 * mebi, kibi, 64 * mebi)
        .describe('The largest message, sent or taken.')
        .meta({ advice: 'A large one leaves in chunks of 64 KiB, and others go between them.' }),
      streamWindowBytes: bytes(16 * mebi, 65_536, 1024 * mebi - 1)
        .describe(
          'How much of one priority a peer may send before handlers have finished with it. Each message counts 256 bytes more.',
        )
        .meta({ advice: 'At least the bandwidth times the round trip, or the link idles.' }),
      sessionWindowBytes: bytes(32 * mebi, 65_536, 1024 * mebi - 1)
        .describe('The same for High, Normal and Low together. Critical counts by itself.')
        .meta({ advice: 'Bounds the memory that slow handlers cost, per peer.' }),
      bulkConnection: z
        .boolean()
        .default(false)
        .describe(
          'Gives Normal and Low a second connection to a node when they crowd the first one, so that Critical and High do not wait behind them. `false`: never.',
        )
        .meta({
          leftOut: 'where a round trip takes 5 ms or more',
          advice:
            'Costs a fast path memory and brings it nothing. The bounds for a peer hold for each of the two connections.',
        }),
      bulkAfterBytes: bytes(256 * kibi, kibi)
        .describe('A connection is crowded while more bytes than this wait to be written to it.')
        .meta({ advice: 'Below readyBytes, or senders that wait for ready() never get there.' }),
      bulkAfterMs: ms(100, 0, 3_600_000).describe(
        'How long a connection must be crowded before the second one is made.',
      ),
      relay: z
        .boolean()
        .optional()
        .describe(
          'Reaches nodes over a relay that the directory names, and is a relay for others. Default: false.',
        )
        .meta({ advice: 'Turn it on at all nodes. A relay cannot read what it passes on.' }),
      relaysMax: z
        .int()
        .min(1)
        .max(65_535)
        .optional()
        .describe('Connections that this node relays at once; more are refused. Default: 64.'),
      compression: z
        .enum(['off', 'deflate'])
        .default('off')
        .describe(
          'Compresses messages whose sender asks for it, when the peer has this on, too. `off`: never.',
        )
        .meta({
          leftOut: 'on paths that carry less than 100 Mbit/s',
          advice:
            'Never ask for it where an attacker can put text beside a secret in one message: the length would give the secret away.',
        }),
      compressionBytesMin: bytes(4096, 64, 64 * mebi).describe('Smaller messages are not compressed.'),
      compressionBytesMax: bytes(mebi, 64, 64 * mebi)
        .describe('Larger messages are not compressed: it would occupy the process for too long.')
        .meta({
          advice: 'At level 1, 1 MiB takes about 10 ms, in which nothing else happens.',
        }),
      compressionLevel: integer(1, 1, 9)
        .describe('1: fast; 9: small.')
        .meta({ advice: 'Above 1 the network has to be slow for it to pay.' }),
      streamsMax: integer(256, 0, 65_535).describe(
        'Streams that a peer may have open at once; more are reset. Streams that nobody has read to the end count, and so do those whose handler still works.',
      ),
      controlFramesMax: integer(4096, 64, 1_048_576)
        .describe(
          'Control frames that may wait for one peer or its acknowledgement, besides seven for each of streamsMax. Beyond it the connection and its session end with TRANSPORT_CONTROL_FLOOD.',
        )
        .meta({ unit: 'frames', advice: 'No peer that reads and acknowledges comes near it.' }),
      streamBufferBytes: bytes(256 * kibi, kibi, 64 * mebi)
        .describe(
          'Window of a stream at its start: the bytes that may be sent and not yet read, in each direction.',
        )
        .meta({ advice: 'It grows by itself.' }),
      streamBufferBytesMax: bytes(8 * mebi, kibi, 512 * mebi)
        .describe(
          'Largest window of a stream. A window grows while half of it is read within two round trips.',
        )
        .meta({
          advice:
            'Four times bandwidth times round trip lets one stream fill the link. Half of streamsBufferBytes bounds it, too.',
        }),
      streamsBufferBytes: bytes(16 * mebi, kibi, 1024 * mebi - 1)
        .describe('Bytes of all streams of a peer that may be sent and not yet read.')
        .meta({
          advice:
            'Bounds the memory for readers that do not read, for each peer. Windows grow by half of it at most.',
        }),
      streamsQueueBytesMax: z
        .int()
        .min(kibi)
        .optional()
        .describe(
          'Bytes written to all streams to a peer that may wait to be sent. One stream alone may have four fifths of them. Default: 40 MiB.',
        )
        .meta({ unit: 'bytes', advice: 'Only writers that do not wait for room come near it.' }),
      queueMessagesMax: integer(65_536, 16, 1_048_576).describe(
        'Messages waiting for one peer, unacknowledged ones included; beyond it posts are dropped, calls rejected.',
      ),
      queueBytesMax: bytes(17 * mebi, 65_536)
        .describe('Bytes that may wait for one peer, unacknowledged ones included.')
        .meta({
          advice: 'Bounds the memory for a peer that does not read: it takes a few MiB more than this.',
        }),
      readyBytes: bytes(512 * kibi, kibi)
        .describe('ready() resolves while fewer bytes than this wait to be written to a peer.')
        .meta({ advice: 'A higher value takes more memory, and makes nothing faster.' }),
      inFlightBytesMin: bytes(256 * kibi, kibi, 64 * mebi)
        .describe(
          'Bytes that may always be written to a peer and not yet be acknowledged. On fast paths the transport allows more by itself.',
        )
        .meta({
          advice: 'On a slow path, Critical waits behind them. Less than 256 KiB keeps a fast path idle.',
        }),
      inFlightDelayMs: z
        .number()
        .min(0)
        .max(1000)
        .default(1)
        .describe(
          'How much may be written and not yet be acknowledged: what the path delivers in two round trips, and in this time more.',
        )
        .meta({
          unit: 'ms',
          advice:
            'Critical waits this much longer, and 32 times as long after ten seconds with one priority. Less than a turn of the event loop keeps a fast path idle.',
        }),
      windowMessages: z
        .int()
        .min(64)
        .max(1_048_576)
        .refine((value) => (value & (value - 1)) === 0, 'must be a power of two')
        .default(32_768)
        .describe('Messages written and not yet acknowledged, per peer.'),
      callsMax: integer(65_536, 1).describe('Requests waiting for an answer, per peer.'),
      inboundCallsMax: integer(4096, 1).describe(
        'Requests of one peer being handled; more are answered with TRANSPORT_OVERLOADED.',
      ),
      requestTimeoutMs: ms(5000, 1, 3_600_000).describe('Deadline of a call that names none.'),
      dialTimeoutMs: ms(3000, 10, 120_000).describe('TCP and TLS together.'),
      handshakeTimeoutMs: ms(3000, 10, 120_000)
        .describe('TLS on the listening side, and HELLO on both.')
        .meta({ advice: 'Longer lets silent strangers hold a place longer.' }),
      handshakesMax: integer(128, 1).describe(
        'Accepted connections whose handshake is not finished. With one more, the oldest from the address that has the most is closed.',
      ),
      connectionsMax: integer(2048, 1).describe(
        'Connections altogether: more that come in are closed at once, and no more are dialled.',
      ),
      peersMax: integer(1024, 1).describe('Nodes and clients known at once.'),
      keepaliveIdleMs: ms(3000, 10, 3_600_000)
        .describe('A connection that was silent for so long is pinged.')
        .meta({
          advice: 'The side that accepted it pings up to a sixth sooner, so that only one side does.',
        }),
      pingTimeoutMs: ms(2000, 10, 3_600_000)
        .describe('A connection that stays silent for so long after a ping is dead.')
        .meta({ advice: 'Together with keepaliveIdleMs: the time until a dead peer is noticed.' }),
      writeTimeoutMs: ms(10_000, 10, 3_600_000)
        .describe(
          'How long a peer may read and acknowledge nothing while something waits for it. Then its connection is closed.',
        )
        .meta({
          advice: 'A peer that takes a frame, at most 72 KiB, in that time makes progress.',
        }),
      idleCloseMs: ms(300_000, 0, 86_400_000)
        .describe(
          'A connection between nodes that nobody has used for so long is closed. The next message makes another. 0: never.',
        )
        .meta({ advice: 'Calls of ping() count as use.' }),
      renewAfterRecords: integer(8_388_608, 16, 16_777_216)
        .describe(
          'After so many TLS records with one key, another connection takes over. Where none can be made, it ends a quarter later (TRANSPORT_KEYS_EXHAUSTED).',
        )
        .meta({
          unit: 'records',
          advice: 'RFC 8446 (5.5) allows 2^24.5 for AES-GCM; a record holds up to 16 KiB.',
        }),
      backoffMinMs: ms(50, 1, 60_000).describe('First bound of the jittered wait between dials.'),
      backoffMaxMs: ms(10_000, 1, 3_600_000).describe('Last bound.'),
      dialAttemptsMax: integer(4, 1).describe(
        'After so many failed dials in a row, callers get an error at once. The session stays for resumeTimeoutMs, because the peer can dial in.',
      ),
      retriesMax: integer(3, 0).describe(
        'How many times a message is sent again, each time over a new connection. Then it fails.',
      ),
      resumeTimeoutMs: ms(30_000, 10, 3_600_000).describe('How long a session lives without a connection.'),
      pastSessionsMax: integer(4096, 16, 1_048_576)
        .describe(
          'Ended sessions and boots that are remembered, so that nobody can replay them; also the rate limits of peers that have left. The oldest is forgotten first.',
        )
        .meta({ advice: 'Each takes some 200 bytes, once it has ended.' }),
      pastSessionsMs: ms(3_600_000, 0, 7 * 86_400_000)
        .describe('How long ended sessions are remembered.')
        .meta({
          advice: 'After that, somebody with the key of the peer could replay them.',
        }),
      certificateWarnMs: ms(7 * 86_400_000, 0, 365 * 86_400_000).describe(
        'So long before a certificate or an authority ends, the log warns of it once an hour.',
      ),
      ackDelayMs: ms(20, 0, 2000)
        .describe(
          'How long an acknowledgement may wait for other data to travel with. In a manager: 1500, or 100 where a window or the bound of a queue is set.',
        )
        .meta({ advice: 'A message that needs the whole window may wait so long for the one before it.' }),
      youngCollections: z
        .boolean()
        .optional()
        .describe('Deprecated and ignored. The transport does not change garbage collection.'),
      drainTimeoutMs: ms(2000, 0, 600_000).describe(
        'How long close() waits for handlers and acknowledgements.',
      ),
    })
    .refine((config) => config.messageBytesMax + 16 <= config.queueBytesMax, {
      path: ['queueBytesMax'],
      message: 'must hold at least one message of messageBytesMax',
    })
    .superRefine((config, context) => {
      for (const [least, most] of ordered)
        if (config[least] > config[most])
          context.addIssue({ code: 'custom', path: [least], message: `must not be over ${most}` });
    });

function makeSchema(): ReturnType<typeof defineSchema> {
  const schema = defineSchema();
  inRange.clear();
  return schema;
}

/** The settings of a transport, as a schema of zod. */
export const transportConfigSchema = /* @__PURE__ */ makeSchema();

/** The settings of a transport, with every default filled in. */
export type TransportConfig = z.output<typeof transportConfigSchema>;

let lastSchema: WeakRef<typeof transportConfigSchema> | undefined;

/**
 * Checks the settings with a schema that is freed afterwards: it takes enough of V8's heap to make large messages slower in a small program
 * (decision 0019).
 * @throws ClusterError `TRANSPORT_CONFIG_INVALID`
 */
export function parseTransportConfig(input: unknown): TransportConfig {
  const schema = lastSchema?.deref() ?? makeSchema();
  lastSchema = new WeakRef(schema);
  return parseConfig(schema, input, 'TRANSPORT_CONFIG_INVALID');
}

/** On which connections a feature is used. */
export type Use = 'always' | 'slow paths' | 'never';

/**
 * Bulk connections and compression help on slow paths, and cost time and memory on fast ones. So a setting that was
 * left out means slow paths. Parsed configurations have `false` and `off` in that case, because released programs
 * expect these values.
 */
export const bulkUse = (input: {
  readonly bulkConnection?: boolean | undefined;
  readonly bind: object | null;
}): Use =>
  // A process that only dials is a client, and only nodes have bulk connections.
  input.bind === null ? 'never' : useOf(input.bulkConnection);
export const compressionUse = ({ compression }: { readonly compression?: string | undefined }): Use =>
  useOf(compression === undefined ? undefined : compression === 'deflate');

const useOf = (isOn: boolean | undefined): Use => {
  if (isOn === undefined) return 'slow paths';
  return isOn ? 'always' : 'never';
};

/** What a node can do, as it tells its peers. */
export const capabilitiesOf = (bulk: Use, compression: Use): readonly string[] => [
  stopCapability,
  batchCapability,
  ...(compression === 'never' ? [] : [deflateCapability]),
  ...(bulk === 'never' ? [] : [bulkCapability]),
];
