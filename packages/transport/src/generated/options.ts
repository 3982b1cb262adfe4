/** Generated from the schemas of the settings by `pnpm diagrams`. */
import type * as z from 'zod';
import type { transportConfigSchema } from '../config.ts';

type TransportConfigInputValues = z.input<typeof transportConfigSchema>;

export type TransportConfigInput = {
  /** The id in the certificate: of a node, or of a client that only dials. */
  nodeId: TransportConfigInputValues['nodeId'];
  /** Must equal the cluster in every certificate. */
  clusterName: TransportConfigInputValues['clusterName'];
  /** Where to listen; port 0 takes a free one; null: dial only. */
  bind: Exclude<TransportConfigInputValues['bind'], object> | {
    host: Extract<TransportConfigInputValues['bind'], object>['host'];
    /** 0 to 65535. */
    port: Extract<TransportConfigInputValues['bind'], object>['port'];
  };
  /** Hash of each message codec's structures; peers that differ refuse each other. Default `{}`. */
  codecHashes?: TransportConfigInputValues['codecHashes'];
  /** The largest message, sent or taken. A large one leaves in chunks of 64 KiB, and others go between them. Default `16777216` bytes, 1024 to 67108864. */
  messageBytesMax?: TransportConfigInputValues['messageBytesMax'];
  /** How much of one priority a peer may send before handlers have finished with it. Each message counts 256 bytes more. At least the bandwidth times the round trip, or the link idles. Default `16777216` bytes, 65536 to 1073741823. */
  streamWindowBytes?: TransportConfigInputValues['streamWindowBytes'];
  /** The same for High, Normal and Low together. Critical counts by itself. Bounds the memory that slow handlers cost, per peer. Default `33554432` bytes, 65536 to 1073741823. */
  sessionWindowBytes?: TransportConfigInputValues['sessionWindowBytes'];
  /** Gives Normal and Low a second connection to a node when they crowd the first one, so that Critical and High do not wait behind them. `false`: never. Costs a fast path memory and brings it nothing. The bounds for a peer hold for each of the two connections. Default `false`. */
  bulkConnection?: TransportConfigInputValues['bulkConnection'];
  /** A connection is crowded while more bytes than this wait to be written to it. Below readyBytes, or senders that wait for ready() never get there. Default `262144` bytes. */
  bulkAfterBytes?: TransportConfigInputValues['bulkAfterBytes'];
  /** How long a connection must be crowded before the second one is made. Default `100` ms, 0 to 3600000. */
  bulkAfterMs?: TransportConfigInputValues['bulkAfterMs'];
  /** Reaches nodes over a relay that the directory names, and is a relay for others. Default: false. Turn it on at all nodes. A relay cannot read what it passes on. */
  relay?: TransportConfigInputValues['relay'];
  /** Connections that this node relays at once; more are refused. Default: 64. 1 to 65535. */
  relaysMax?: TransportConfigInputValues['relaysMax'];
  /** Compresses messages whose sender asks for it, when the peer has this on, too. `off`: never. Never ask for it where an attacker can put text beside a secret in one message: the length would give the secret away. Default `"off"`. */
  compression?: TransportConfigInputValues['compression'];
  /** Smaller messages are not compressed. Default `4096` bytes, 64 to 67108864. */
  compressionBytesMin?: TransportConfigInputValues['compressionBytesMin'];
  /** Larger messages are not compressed: it would occupy the process for too long. At level 1, 1 MiB takes about 10 ms, in which nothing else happens. Default `1048576` bytes, 64 to 67108864. */
  compressionBytesMax?: TransportConfigInputValues['compressionBytesMax'];
  /** 1: fast; 9: small. Above 1 the network has to be slow for it to pay. Default `1`, 1 to 9. */
  compressionLevel?: TransportConfigInputValues['compressionLevel'];
  /** Streams that a peer may have open at once; more are reset. Streams that nobody has read to the end count, and so do those whose handler still works. Default `256`, 0 to 65535. */
  streamsMax?: TransportConfigInputValues['streamsMax'];
  /** Control frames that may wait for one peer or its acknowledgement, besides seven for each of streamsMax. Beyond it the connection and its session end with TRANSPORT_CONTROL_FLOOD. No peer that reads and acknowledges comes near it. Default `4096` frames, 64 to 1048576. */
  controlFramesMax?: TransportConfigInputValues['controlFramesMax'];
  /** Window of a stream at its start: the bytes that may be sent and not yet read, in each direction. It grows by itself. Default `262144` bytes, 1024 to 67108864. */
  streamBufferBytes?: TransportConfigInputValues['streamBufferBytes'];
  /** Largest window of a stream. A window grows while half of it is read within two round trips. Four times bandwidth times round trip lets one stream fill the link. Half of streamsBufferBytes bounds it, too. Default `8388608` bytes, 1024 to 536870912. */
  streamBufferBytesMax?: TransportConfigInputValues['streamBufferBytesMax'];
  /** Bytes of all streams of a peer that may be sent and not yet read. Bounds the memory for readers that do not read, for each peer. Windows grow by half of it at most. Default `16777216` bytes, 1024 to 1073741823. */
  streamsBufferBytes?: TransportConfigInputValues['streamsBufferBytes'];
  /** Bytes written to all streams to a peer that may wait to be sent. One stream alone may have four fifths of them. Default: 40 MiB. Only writers that do not wait for room come near it. */
  streamsQueueBytesMax?: TransportConfigInputValues['streamsQueueBytesMax'];
  /** Messages waiting for one peer, unacknowledged ones included; beyond it posts are dropped, calls rejected. Default `65536`, 16 to 1048576. */
  queueMessagesMax?: TransportConfigInputValues['queueMessagesMax'];
  /** Bytes that may wait for one peer, unacknowledged ones included. Bounds the memory for a peer that does not read: it takes a few MiB more than this. Default `17825792` bytes. */
  queueBytesMax?: TransportConfigInputValues['queueBytesMax'];
  /** ready() resolves while fewer bytes than this wait to be written to a peer. A higher value takes more memory, and makes nothing faster. Default `524288` bytes. */
  readyBytes?: TransportConfigInputValues['readyBytes'];
  /** Bytes that may always be written to a peer and not yet be acknowledged. On fast paths the transport allows more by itself. On a slow path, Critical waits behind them. Less than 256 KiB keeps a fast path idle. Default `262144` bytes, 1024 to 67108864. */
  inFlightBytesMin?: TransportConfigInputValues['inFlightBytesMin'];
  /** How much may be written and not yet be acknowledged: what the path delivers in two round trips, and in this time more. Critical waits this much longer, and 32 times as long after ten seconds with one priority. Less than a turn of the event loop keeps a fast path idle. Default `1` ms, 0 to 1000. */
  inFlightDelayMs?: TransportConfigInputValues['inFlightDelayMs'];
  /** Messages written and not yet acknowledged, per peer. Default `32768`, 64 to 1048576. */
  windowMessages?: TransportConfigInputValues['windowMessages'];
  /** Requests waiting for an answer, per peer. Default `65536`. */
  callsMax?: TransportConfigInputValues['callsMax'];
  /** Requests of one peer being handled; more are answered with TRANSPORT_OVERLOADED. Default `4096`. */
  inboundCallsMax?: TransportConfigInputValues['inboundCallsMax'];
  /** Deadline of a call that names none. Default `5000` ms, 1 to 3600000. */
  requestTimeoutMs?: TransportConfigInputValues['requestTimeoutMs'];
  /** TCP and TLS together. Default `3000` ms, 10 to 120000. */
  dialTimeoutMs?: TransportConfigInputValues['dialTimeoutMs'];
  /** TLS on the listening side, and HELLO on both. Longer lets silent strangers hold a place longer. Default `3000` ms, 10 to 120000. */
  handshakeTimeoutMs?: TransportConfigInputValues['handshakeTimeoutMs'];
  /** Accepted connections whose handshake is not finished. With one more, the oldest from the address that has the most is closed. Default `128`. */
  handshakesMax?: TransportConfigInputValues['handshakesMax'];
  /** Connections altogether: more that come in are closed at once, and no more are dialled. Default `2048`. */
  connectionsMax?: TransportConfigInputValues['connectionsMax'];
  /** Nodes and clients known at once. Default `1024`. */
  peersMax?: TransportConfigInputValues['peersMax'];
  /** A connection that was silent for so long is pinged. The side that accepted it pings up to a sixth sooner, so that only one side does. Default `3000` ms, 10 to 3600000. */
  keepaliveIdleMs?: TransportConfigInputValues['keepaliveIdleMs'];
  /** A connection that stays silent for so long after a ping is dead. Together with keepaliveIdleMs: the time until a dead peer is noticed. Default `2000` ms, 10 to 3600000. */
  pingTimeoutMs?: TransportConfigInputValues['pingTimeoutMs'];
  /** How long a peer may read and acknowledge nothing while something waits for it. Then its connection is closed. A peer that takes a frame, at most 72 KiB, in that time makes progress. Default `10000` ms, 10 to 3600000. */
  writeTimeoutMs?: TransportConfigInputValues['writeTimeoutMs'];
  /** A connection between nodes that nobody has used for so long is closed. The next message makes another. 0: never. Calls of ping() count as use. Default `300000` ms, 0 to 86400000. */
  idleCloseMs?: TransportConfigInputValues['idleCloseMs'];
  /** After so many TLS records with one key, another connection takes over. Where none can be made, it ends a quarter later (TRANSPORT_KEYS_EXHAUSTED). RFC 8446 (5.5) allows 2^24.5 for AES-GCM; a record holds up to 16 KiB. Default `8388608` records, 16 to 16777216. */
  renewAfterRecords?: TransportConfigInputValues['renewAfterRecords'];
  /** First bound of the jittered wait between dials. Default `50` ms, 1 to 60000. */
  backoffMinMs?: TransportConfigInputValues['backoffMinMs'];
  /** Last bound. Default `10000` ms, 1 to 3600000. */
  backoffMaxMs?: TransportConfigInputValues['backoffMaxMs'];
  /** After so many failed dials in a row, callers get an error at once. The session stays for resumeTimeoutMs, because the peer can dial in. Default `4`. */
  dialAttemptsMax?: TransportConfigInputValues['dialAttemptsMax'];
  /** How many times a message is sent again, each time over a new connection. Then it fails. Default `3`. */
  retriesMax?: TransportConfigInputValues['retriesMax'];
  /** How long a session lives without a connection. Default `30000` ms, 10 to 3600000. */
  resumeTimeoutMs?: TransportConfigInputValues['resumeTimeoutMs'];
  /** Ended sessions and boots that are remembered, so that nobody can replay them; also the rate limits of peers that have left. The oldest is forgotten first. Each takes some 200 bytes, once it has ended. Default `4096`, 16 to 1048576. */
  pastSessionsMax?: TransportConfigInputValues['pastSessionsMax'];
  /** How long ended sessions are remembered. After that, somebody with the key of the peer could replay them. Default `3600000` ms, 0 to 604800000. */
  pastSessionsMs?: TransportConfigInputValues['pastSessionsMs'];
  /** So long before a certificate or an authority ends, the log warns of it once an hour. Default `604800000` ms, 0 to 31536000000. */
  certificateWarnMs?: TransportConfigInputValues['certificateWarnMs'];
  /** How long an acknowledgement may wait for other data to travel with. In a manager: 1500, or 100 where a window or the bound of a queue is set. A message that needs the whole window may wait so long for the one before it. Default `20` ms, 0 to 2000. */
  ackDelayMs?: TransportConfigInputValues['ackDelayMs'];
  /** Deprecated and ignored. The transport does not change garbage collection. */
  youngCollections?: TransportConfigInputValues['youngCollections'];
  /** How long close() waits for handlers and acknowledgements. Default `2000` ms, 0 to 600000. */
  drainTimeoutMs?: TransportConfigInputValues['drainTimeoutMs'];
};
