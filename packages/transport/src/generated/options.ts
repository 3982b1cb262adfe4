/** Generated from the schemas of the settings by `pnpm diagrams`. */
import type * as z from 'zod';
import type { transportConfigSchema } from '../config.ts';

type TransportConfigInputValues = z.input<typeof transportConfigSchema>;

export type TransportConfigInput = {
  /** The node ID in the certificate, or the client ID of a process that only dials. */
  nodeId: TransportConfigInputValues['nodeId'];
  /** Must match the cluster name in every certificate. */
  clusterName: TransportConfigInputValues['clusterName'];
  /** The listen address. Port 0 picks a free port; null only dials. */
  bind: Exclude<TransportConfigInputValues['bind'], object> | {
    host: Extract<TransportConfigInputValues['bind'], object>['host'];
    /** 0 to 65535. */
    port: Extract<TransportConfigInputValues['bind'], object>['port'];
  };
  /** The schema hash of each codec. Peers with different hashes for one codec do not connect. Default `{}`. */
  codecHashes?: TransportConfigInputValues['codecHashes'];
  /** The maximum size of a sent or received message. Large messages are sent in 64 KiB chunks, interleaved with other messages. Default `16777216` bytes, 1024 to 67108864. */
  messageBytesMax?: TransportConfigInputValues['messageBytesMax'];
  /** Flow control window per priority: the bytes that a peer may send before handlers have finished with them. Each message counts 256 extra bytes. Set it to at least the bandwidth-delay product, or it limits throughput. Default `16777216` bytes, 65536 to 1073741823. */
  streamWindowBytes?: TransportConfigInputValues['streamWindowBytes'];
  /** Flow control window for High, Normal and Low together. Critical is counted separately. Limits the memory that slow handlers use per peer. Default `33554432` bytes, 65536 to 1073741823. */
  sessionWindowBytes?: TransportConfigInputValues['sessionWindowBytes'];
  /** Moves Normal and Low messages to a second connection when the first is congested, to avoid head-of-line blocking of Critical and High. `auto`: on paths with a round-trip time of 5 ms or more. On a fast network it only costs memory. Per-peer limits apply to each of the two connections. Default `"auto"`. */
  bulkConnection?: TransportConfigInputValues['bulkConnection'];
  /** A connection counts as congested while more bytes than this are queued for it. Keep it below readyBytes, or senders that await ready() never reach it. Default `262144` bytes. */
  bulkAfterBytes?: TransportConfigInputValues['bulkAfterBytes'];
  /** How long a connection must be congested before the bulk connection is opened. Default `100` ms, 0 to 3600000. */
  bulkAfterMs?: TransportConfigInputValues['bulkAfterMs'];
  /** Dials nodes through the relay that the directory names, and acts as a relay for other nodes. Default: false. Enable it on all nodes. A relay cannot decrypt the traffic it forwards. */
  relay?: TransportConfigInputValues['relay'];
  /** The maximum number of connections that this node relays concurrently. Default: 64. 1 to 65535. */
  relaysMax?: TransportConfigInputValues['relaysMax'];
  /** Compresses messages sent with `compress: true`, if the peer also enables it. `auto`: on paths slower than 100 Mbit/s. Do not compress a message that mixes secrets with attacker-controlled data: its length leaks the secret (CRIME). Default `"auto"`. */
  compression?: TransportConfigInputValues['compression'];
  /** Smaller messages are not compressed. Default `4096` bytes, 64 to 67108864. */
  compressionBytesMin?: TransportConfigInputValues['compressionBytesMin'];
  /** Larger messages are not compressed: it would block the event loop for too long. At level 1, 1 MiB blocks the event loop for about 10 ms. Default `1048576` bytes, 64 to 67108864. */
  compressionBytesMax?: TransportConfigInputValues['compressionBytesMax'];
  /** The DEFLATE level: 1 is fastest, 9 is smallest. Levels above 1 help only on slow networks. Default `1`, 1 to 9. */
  compressionLevel?: TransportConfigInputValues['compressionLevel'];
  /** The maximum number of concurrent streams per peer; further streams are reset. Ended streams count while they have unread data or a running handler. Default `256`, 0 to 65535. */
  streamsMax?: TransportConfigInputValues['streamsMax'];
  /** The maximum number of queued or unacknowledged control frames per peer, in addition to seven per stream of streamsMax. Above it, the connection and its session end with TRANSPORT_CONTROL_FLOOD. A peer that reads and acknowledges normally stays far below it. Default `4096` frames, 64 to 1048576. */
  controlFramesMax?: TransportConfigInputValues['controlFramesMax'];
  /** The initial flow control window of a stream: the unread bytes allowed in each direction. It grows automatically. Default `262144` bytes, 1024 to 67108864. */
  streamBufferBytes?: TransportConfigInputValues['streamBufferBytes'];
  /** The maximum flow control window of a stream. A window grows while half of it is read within two round trips. Four times the bandwidth-delay product lets one stream saturate the link. It is also limited to half of streamsBufferBytes. Default `8388608` bytes, 1024 to 536870912. */
  streamBufferBytesMax?: TransportConfigInputValues['streamBufferBytesMax'];
  /** The maximum unread bytes of all streams of one peer. Limits the memory that stalled readers use per peer. Window growth uses at most half of it. Default `16777216` bytes, 1024 to 1073741823. */
  streamsBufferBytes?: TransportConfigInputValues['streamsBufferBytes'];
  /** The maximum queued bytes of all streams to one peer. A single stream may use four fifths of it. Default: 40 MiB. Only writers that do not await their writes reach it. */
  streamsQueueBytesMax?: TransportConfigInputValues['streamsQueueBytesMax'];
  /** The maximum number of queued and unacknowledged messages per peer. Above it, posts are dropped and calls are rejected. Default `65536`, 16 to 1048576. */
  queueMessagesMax?: TransportConfigInputValues['queueMessagesMax'];
  /** The maximum queued and unacknowledged bytes per peer. Limits the memory for a peer that does not read, which is a few MiB more than this. Default `17825792` bytes. */
  queueBytesMax?: TransportConfigInputValues['queueBytesMax'];
  /** ready() resolves while fewer bytes than this are queued for a peer. A higher value uses more memory without raising throughput. Default `524288` bytes. */
  readyBytes?: TransportConfigInputValues['readyBytes'];
  /** The minimum limit on unacknowledged bytes per peer. On fast paths the transport raises the limit automatically. On a slow path, Critical messages wait behind these bytes. Less than 256 KiB limits throughput on a fast path. Default `262144` bytes, 1024 to 67108864. */
  inFlightBytesMin?: TransportConfigInputValues['inFlightBytesMin'];
  /** Unacknowledged bytes are limited to what the path delivers in two round trips plus this time. It adds to the latency of Critical messages, 32-fold after ten seconds with a single priority. Less than one event loop turn limits throughput. Default `1` ms, 0 to 1000. */
  inFlightDelayMs?: TransportConfigInputValues['inFlightDelayMs'];
  /** The maximum number of unacknowledged messages per peer. Default `32768`, 64 to 1048576. */
  windowMessages?: TransportConfigInputValues['windowMessages'];
  /** The maximum number of outgoing requests in flight per peer. Default `65536`. */
  callsMax?: TransportConfigInputValues['callsMax'];
  /** The maximum number of concurrently handled requests per peer; further requests fail with TRANSPORT_OVERLOADED. Default `4096`. */
  inboundCallsMax?: TransportConfigInputValues['inboundCallsMax'];
  /** The default timeout of a call. Default `5000` ms, 1 to 3600000. */
  requestTimeoutMs?: TransportConfigInputValues['requestTimeoutMs'];
  /** The timeout for the TCP and TLS handshakes together. Time in which this process is starved of CPU does not count, up to four times the timeout. Default `3000` ms, 10 to 120000. */
  dialTimeoutMs?: TransportConfigInputValues['dialTimeoutMs'];
  /** The timeout for the TLS handshake on the listening side, and for HELLO on both sides. A longer timeout lets idle unauthenticated connections occupy a handshake slot for longer. Default `3000` ms, 10 to 120000. */
  handshakeTimeoutMs?: TransportConfigInputValues['handshakeTimeoutMs'];
  /** The maximum number of concurrent incoming handshakes. Above it, the oldest handshake from the address with the most is closed. Default `128`. */
  handshakesMax?: TransportConfigInputValues['handshakesMax'];
  /** The maximum number of connections. At the limit, incoming connections are closed and none are dialled. Default `2048`. */
  connectionsMax?: TransportConfigInputValues['connectionsMax'];
  /** The maximum number of nodes and clients that are tracked. Default `1024`. */
  peersMax?: TransportConfigInputValues['peersMax'];
  /** A keepalive ping is sent after this time without received data. The accepting side pings up to a sixth sooner, so that only one side pings. Default `3000` ms, 10 to 3600000. */
  keepaliveIdleMs?: TransportConfigInputValues['keepaliveIdleMs'];
  /** The connection is closed if nothing is received for this time after a keepalive ping. A dead peer is detected after keepaliveIdleMs plus this time. Default `2000` ms, 10 to 3600000. */
  pingTimeoutMs?: TransportConfigInputValues['pingTimeoutMs'];
  /** The connection is closed if the peer reads and acknowledges nothing for this time while data is queued. Reading one frame, at most 72 KiB, counts as progress. Default `10000` ms, 10 to 3600000. */
  writeTimeoutMs?: TransportConfigInputValues['writeTimeoutMs'];
  /** A connection between nodes is closed after this idle time, and reopened by the next message. 0 disables it. Calls of ping() count as use. Default `300000` ms, 0 to 86400000. */
  idleCloseMs?: TransportConfigInputValues['idleCloseMs'];
  /** A connection is replaced after this many TLS records, to renew its keys. If no replacement can be opened, it is closed after 25% more (TRANSPORT_KEYS_EXHAUSTED). RFC 8446 (5.5) allows 2^24.5 for AES-GCM; a record holds up to 16 KiB. Default `8388608` records, 16 to 16777216. */
  renewAfterRecords?: TransportConfigInputValues['renewAfterRecords'];
  /** The initial upper bound of the jittered exponential backoff between dials. Default `50` ms, 1 to 60000. */
  backoffMinMs?: TransportConfigInputValues['backoffMinMs'];
  /** The maximum backoff between dials. Default `10000` ms, 1 to 3600000. */
  backoffMaxMs?: TransportConfigInputValues['backoffMaxMs'];
  /** After this many consecutive failed dials, the circuit breaker opens and calls fail fast. The session is kept for resumeTimeoutMs, because the peer can dial in. Default `4`. */
  dialAttemptsMax?: TransportConfigInputValues['dialAttemptsMax'];
  /** How many times a message is retransmitted, each time on a new connection, before it fails. Default `3`. */
  retriesMax?: TransportConfigInputValues['retriesMax'];
  /** How long a session survives without a connection. Default `30000` ms, 10 to 3600000. */
  resumeTimeoutMs?: TransportConfigInputValues['resumeTimeoutMs'];
  /** How many ended sessions and processes are remembered for replay protection, and how many rate limits of departed peers. The oldest is evicted first. Each entry uses about 200 bytes. Default `4096`, 16 to 1048576. */
  pastSessionsMax?: TransportConfigInputValues['pastSessionsMax'];
  /** How long ended sessions are remembered. After that, an attacker with the private key of the peer could replay them. Default `3600000` ms, 0 to 604800000. */
  pastSessionsMs?: TransportConfigInputValues['pastSessionsMs'];
  /** A warning is logged hourly from this long before a certificate or CA expires. The default is capped at a quarter of its lifetime. Default `604800000` ms, 0 to 31536000000. */
  certificateWarnMs?: TransportConfigInputValues['certificateWarnMs'];
  /** How long an acknowledgement is delayed to piggyback on other data. The manager uses 1500, or 100 if a window or queue limit is set. A message that needs the whole window may wait this long for the previous one. Default `20` ms, 0 to 2000. */
  ackDelayMs?: TransportConfigInputValues['ackDelayMs'];
  /** How long stop() waits for handlers, streams and acknowledgements. Default `2000` ms, 0 to 600000. */
  drainTimeoutMs?: TransportConfigInputValues['drainTimeoutMs'];
};
