/** The state of every peer, its connection and its streams, similar to gRPC's channelz: for people and their tools. */
import type { Address } from '@cluster/core';
import type { Line, PeerRole } from './peer/lifecycle/identity.ts';
import type { PeerState } from './peer/lifecycle/state.ts';
import { priorities, type Priority } from './peer/outgoing.ts';
import type { Peer } from './peer/peer.ts';
import type { Connection } from './connection.ts';
import type { Counts } from './traffic.ts';

/** A peer has connected or disconnected. */
export interface PeerEvent {
  readonly type: 'up' | 'down';
  readonly peer: string;
  /** Up: `connected` or `resumed`. Down: an error code. */
  readonly reason: string;
}

/** A {@link PeerEvent} for one of the two connections to a peer. */
export interface LineEvent extends PeerEvent {
  readonly line: Line;
}

/** The connection state and send queue of a peer. */
export interface PeerStatus {
  readonly peer: string;
  /** A node may have two connections (see `Line`). Each is listed as a peer of its own. */
  readonly line: Line;
  readonly role: PeerRole;
  /** The pool entry machine's state: `idle`, `dialing`, `yielding`, `connected`, `renewing`, `retrying`. */
  readonly pool: string;
  /** The breaker machine's state: `closed`, `open`, `halfOpen.ready`, `halfOpen.trying`, `halfOpen.probing`. */
  readonly breaker: string;
  /** The session machine's state: `absent`, `up`, `interrupted`. */
  readonly session: string;
  readonly queued: number;
  readonly unacknowledged: number;
  /** The size of the queued and unacknowledged messages. */
  readonly queuedBytes: number;
  /** Open streams, including ended streams with unread data. */
  readonly streams: number;
  /** Code of the last failure; null while the peer is healthy. */
  readonly lastFailure: string | null;
  /** Set if this process of the peer is shutting down. Its successor is listed separately, before it. */
  readonly isDraining?: true;
}

/** A connection and its traffic counters. */
export interface ConnectionStatus extends Counts {
  readonly id: number;
  /** This side has dialled. */
  readonly dialled: boolean;
  /** By the transport's clock. */
  readonly openedMs: number;
  readonly lastHeardMs: number;
  /** SHA-256 fingerprint of the certificate that the peer presented. It shows whether a rotation has reached this connection. */
  readonly certificate: string | null;
  readonly remote: Address | null;
  /** Whether the connection goes through a relay. */
  readonly isRelayed: boolean;
  /** The ID of the relay. Only the dialling side knows it; otherwise null. */
  readonly relay: string | null;
  readonly keepalivesSent: number;
  /** Bytes in the socket's write buffer, if known. */
  readonly unsentBytes: number | null;
}

/** A stream and its traffic counters. */
export interface StreamStatus extends Counts {
  readonly id: number;
  /** This side has opened it. */
  readonly ours: boolean;
  readonly typeId: number;
  readonly priority: Priority;
  /** Written here, and not sent. */
  readonly waitingBytes: number;
  /** Sent, and not read by the peer; received, and not read here. */
  readonly outstandingBytes: number;
  readonly unreadBytes: number;
  /** The remaining send window, subject to the limit for all streams. */
  readonly roomBytes: number;
  /** The current receive window. */
  readonly windowBytes: number;
}

/** The traffic counters of a peer. */
export interface ChannelStatus extends Counts {
  readonly peer: string;
  readonly line: Line;
  readonly connectionsOpened: number;
  readonly connectionsClosed: number;
  readonly sessionsBegun: number;
  readonly streamsOpened: number;
  readonly streamsClosed: number;
  /** Of these: reset or lost before their end. */
  readonly streamsBroken: number;
  /** Requests, acknowledged messages and pings of this side. Those that have neither succeeded nor failed are waiting. */
  readonly callsStarted: number;
  readonly callsSucceeded: number;
  readonly callsFailed: number;
  readonly lastCallStartedMs: number | null;
  /** Requests of the peer. Refused ones count as failed. Those that have neither succeeded nor failed are being handled. */
  readonly requestsReceived: number;
  readonly requestsSucceeded: number;
  readonly requestsFailed: number;
  /** By priority: bytes of messages that the handlers of the peer have not finished with. Their limit is `windowBytes`. */
  readonly windowUsedBytes: Readonly<Record<Priority, number>>;
  readonly windowBytes: number;
  /** The total since the session started. */
  readonly acknowledgedBytes: number;
  /** Unacknowledged bytes, their current limit, and the recent minimum round-trip time (null until measured). */
  readonly inFlightBytes: number;
  readonly inFlightBytesMax: number;
  readonly roundTripMs: number | null;
  readonly connection: ConnectionStatus | null;
  readonly streams: readonly StreamStatus[];
}

/** @param state what the core knows of the peer. */
export const peerStatus = (
  { session, streams, load, isLeaving }: Peer,
  state: PeerState | undefined,
): PeerStatus => ({
  peer: session.peer,
  line: session.line,
  role: session.role,
  pool: state?.entry.state ?? 'idle',
  breaker: state?.breaker.state ?? 'closed',
  session: state?.session.state ?? 'absent',
  queued: session.queue.size,
  unacknowledged: session.unacknowledged.messages,
  queuedBytes: session.bytes,
  streams: streams.size + load.streams.size,
  lastFailure: session.refusal?.code ?? null,
  ...(isLeaving && { isDraining: true }),
});

export function channelStatus(peer: Peer): ChannelStatus {
  const { session, calls, streams, inbound, connection, connectionsOpened, sessionsBegun } = peer;
  const { inFlight, peerLimits } = session;
  const used = priorities.map((priority, i) => [priority, session.sendCredit.used(i)]);
  return {
    peer: session.peer,
    line: session.line,
    ...session.traffic.counts(),
    connectionsOpened,
    connectionsClosed: connectionsOpened - (connection === null ? 0 : 1),
    sessionsBegun,
    streamsOpened: streams.opened,
    streamsClosed: streams.opened - streams.size,
    streamsBroken: streams.broken,
    callsStarted: calls.started,
    callsSucceeded: calls.succeeded,
    callsFailed: calls.started - calls.succeeded - calls.size,
    lastCallStartedMs: calls.lastStartedMs,
    requestsReceived: inbound.counts.received,
    requestsSucceeded: inbound.counts.succeeded,
    requestsFailed: inbound.counts.failed,
    windowUsedBytes: Object.fromEntries(used) as Record<Priority, number>,
    windowBytes: peerLimits.streamWindowBytes,
    acknowledgedBytes: session.unacknowledged.acknowledgedBytes + 0,
    inFlightBytes: session.unacknowledged.bytes,
    inFlightBytesMax: session.boundBytes,
    // A side that only reads has measured it for its streams.
    roundTripMs: inFlight.roundTripMs ?? streams.windows.roundTripMs,
    connection: connection === null ? null : connectionStatus(connection),
    streams: streams
      .all()
      .map(({ traffic, id, ours, typeId, priority, waitingBytes, outstanding, room, unread, window }) => ({
        id,
        ours,
        typeId,
        priority,
        ...traffic.counts(),
        waitingBytes,
        outstandingBytes: outstanding,
        roomBytes: room,
        unreadBytes: unread,
        windowBytes: window.bytes,
      })),
  };
}

const connectionStatus = (connection: Connection): ConnectionStatus => ({
  id: connection.id,
  dialled: connection.dialled !== null,
  openedMs: connection.openedMs,
  lastHeardMs: connection.lastHeardMs,
  certificate: connection.stream?.certificate ?? null,
  remote: connection.stream?.remote ?? null,
  isRelayed: connection.isRelayed,
  relay: connection.stream?.relay ?? null,
  keepalivesSent: connection.keepalivesSent,
  unsentBytes: connection.stream?.unsentBytes ?? null,
  ...connection.traffic.counts(),
});
