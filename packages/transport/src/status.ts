/** The state of every peer, its connection and its streams, similar to gRPC's channelz: for people and their tools. */
import type { Address } from '@cluster/core';
import type { Line, PeerRole } from './peer/lifecycle/identity.ts';
import type { PeerState } from './peer/lifecycle/state.ts';
import { priorities, type Priority } from './peer/outgoing.ts';
import type { Peer } from './peer/peer.ts';
import type { Connection } from './connection.ts';
import type { Counts } from './traffic.ts';

/** The connection to a peer has come or gone. */
export interface PeerEvent {
  readonly type: 'up' | 'down';
  readonly peer: string;
  /** Up: `connected` or `resumed`. Down: an error code. */
  readonly reason: string;
}

/** The same of each of the connections to a peer. */
export interface LineEvent extends PeerEvent {
  readonly line: Line;
}

/** The connection to a peer, and what waits for it. */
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
  /** Bytes of both. */
  readonly queuedBytes: number;
  /** Streams open to it, those included that are over and not read to the end. */
  readonly streams: number;
  /** Code of the last failure; null while all is well. */
  readonly lastFailure: string | null;
}

/** A connection, and what has gone over it. */
export interface ConnectionStatus extends Counts {
  readonly id: number;
  /** This side has dialled. */
  readonly dialled: boolean;
  /** By the transport's clock. */
  readonly openedMs: number;
  readonly lastHeardMs: number;
  /** SHA-256 fingerprint of the certificate that the peer has shown on it: tells whether it has been renewed since a rotation. */
  readonly certificate: string | null;
  readonly remote: Address | null;
  /** Another node passes it on. */
  readonly isRelayed: boolean;
  /** That node, where this side has dialled; null: there is none, or only the other side knows. */
  readonly relay: string | null;
  readonly keepalivesSent: number;
  /** Written and not taken by the network yet, where that is known. */
  readonly unsentBytes: number | null;
}

/** A stream, and what has gone through it. */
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
  /** How much more the peer takes, unless all streams together have reached their limit. */
  readonly roomBytes: number;
  /** The window of the stream now: how much the peer may send before this side has read it. */
  readonly windowBytes: number;
}

/** What has gone to and from a peer. */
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
  /** In all, since the session began. */
  readonly acknowledgedBytes: number;
  /** Written and not acknowledged; how much that may be now; and the shortest round trip of late, null until one has been measured. */
  readonly inFlightBytes: number;
  readonly inFlightBytesMax: number;
  readonly roundTripMs: number | null;
  readonly connection: ConnectionStatus | null;
  readonly streams: readonly StreamStatus[];
}

/** @param state what the core knows of the peer. */
export const peerStatus = ({ session, streams, load }: Peer, state: PeerState | undefined): PeerStatus => ({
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
    // Who only reads has measured it for its streams.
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
