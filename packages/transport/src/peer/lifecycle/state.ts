/** The state of the core: plain data, and the machines of each connection and peer. */
import { type InstanceCheckpoint, MachineInstance, type Prng } from '@cluster/core';
import type { breakerMachine, BreakerLimits } from './breaker.machine.ts';
import type { connectionMachine, ConnectionTimings } from './connection.machine.ts';
import type { Hello, LocalParty } from '../../wire/messages.ts';
import type { PeerIdentity, PeerRole } from './identity.ts';
import type { PastSessionsLimits, PastSessionsState } from './past-sessions.ts';
import type { poolEntryMachine, PoolEntryLimits } from './pool-entry.machine.ts';
import type { TransportEffect } from './protocol.ts';
import type { Refusal } from './refusal.ts';
import type { sessionMachine, SessionLimits } from './session.machine.ts';

/** The settings that the core uses. */
export interface TransportCoreConfig
  extends LocalParty, ConnectionTimings, PoolEntryLimits, BreakerLimits, SessionLimits, PastSessionsLimits {
  readonly seed: number;
  readonly peersMax: number;
}

export class ConnectionState {
  readonly id: number;
  readonly dialled: boolean;
  readonly machine: MachineInstance<typeof connectionMachine, TransportEffect>;
  /** Known from the start when dialled, from HELLO on when accepted. */
  peer: string | null;
  identity: PeerIdentity | null = null;
  hello: Hello | null = null;
  /** Why it ends. */
  refusal: Refusal | null = null;
  redial = true;
  admitted = false;
  /** The last frame of the session that the peer has received, as it says in its HELLO. */
  peerReceived = 0;
  finished = false;
  /** When its TCP connection was accepted, or its dial succeeded. */
  beganMs = 0;

  constructor(id: number, peer: string | null, machine: ConnectionState['machine']) {
    this.id = id;
    this.dialled = peer !== null;
    this.machine = machine;
    this.peer = peer;
  }
}

export interface PeerMachines {
  readonly entry: MachineInstance<typeof poolEntryMachine, TransportEffect>;
  readonly breaker: MachineInstance<typeof breakerMachine, TransportEffect>;
  readonly session: MachineInstance<typeof sessionMachine, TransportEffect>;
}

export class PeerState implements PeerMachines {
  readonly key: string;
  role: PeerRole;
  readonly entry: PeerMachines['entry'];
  readonly breaker: PeerMachines['breaker'];
  readonly session: PeerMachines['session'];
  /** The connection that carries the session. */
  open: number | null = null;
  /** Its last connection was one that this side had dialled. */
  wasDialled = false;
  /** When its last connection began. */
  beganMs = 0;
  dialing: number | null = null;
  bootId: string | null = null;
  sessionId: string | null = null;
  /** The ID of the next session, from the HELLO that first proposed it until a session begins. */
  proposedId: string | null = null;
  /** What the peer had proposed before it accepted the current connection: a HELLO with this ID is stale. */
  outdatedId: string | null = null;
  lastRefusal: Refusal | null = null;
  /** The session has been extended, because the peer was responding to a HELLO that offers it. */
  isExtended = false;
  /** The peer drains, and its successor has connected. It has been reported as down. */
  hasSuccessor = false;

  constructor(key: string, role: PeerRole, { entry, breaker, session }: PeerMachines) {
    this.key = key;
    this.role = role;
    this.entry = entry;
    this.breaker = breaker;
    this.session = session;
  }
}

/** Everything but the machines of streams and the random numbers. */
export class CoreState implements PastSessionsState {
  connections = new Map<number, ConnectionState>();
  peers = new Map<string, PeerState>();
  /** By node: the keys of its draining processes among `peers`, the oldest first. */
  draining = new Map<string, readonly string[]>();
  endedMs: PastSessionsState['endedMs'] = new Map();
  lastBoots: PastSessionsState['lastBoots'] = new Map();
  /** The last connection that was dialled. */
  dialled = 0;
  isStopping = false;
  isStopped = false;
}

/** Whether the peer has no connection and no session, so that at most its failures are worth remembering. */
export const isOver = ({ open, dialing, entry, breaker, session }: PeerState): boolean =>
  open === null && dialing === null && entry.in('idle') && !breaker.in('open') && session.in('absent');

/** Whether calls to the peer fail fast, because it is unreachable. */
export const isShut = ({ breaker }: PeerState): boolean =>
  breaker.in('open') || breaker.in('halfOpen.probing');

export const newSessionId = (prng: Prng): string => `${prng.u32().toString(16)}-${prng.u32().toString(16)}`;

/** State as plain data: each machine is replaced by its checkpoint. */
export const saved = (entry: object): object =>
  Object.fromEntries(
    Object.entries(entry).map(([name, value]) => [
      name,
      value instanceof MachineInstance ? value.checkpoint() : value,
    ]),
  );

/** Fills in what `saved` has returned. */
export function restored<T extends object>(entry: T, plain: object): T {
  for (const [name, value] of Object.entries(plain)) {
    const known = (entry as Record<string, unknown>)[name];
    if (known instanceof MachineInstance) known.restore(value as InstanceCheckpoint);
    else Object.assign(entry, { [name]: value as unknown });
  }
  return entry;
}
