import { describe, expect, it } from 'vitest';
import { connectionMachine } from '@cluster/transport/machines';
import type { ConnectionEvent } from '../src/peer/lifecycle/connection.machine.ts';
import {
  connectionIdle,
  drainTimedOut,
  handshakeTimedOut,
  peerSilent,
  writeStalled,
} from '../src/peer/lifecycle/refusal.ts';
import { MachineDriver } from './machine-driver.ts';

const timings = { handshakeTimeoutMs: 3000, pingTimeoutMs: 2000, drainTimeoutMs: 1500, lingerMs: 1000 };
const good = { refusal: null };
const bad = { refusal: { code: 'TRANSPORT_CLUSTER_MISMATCH', reason: 'other cluster' } };

const paths = {
  new: [],
  dialing: [{ type: 'DIAL' }],
  awaitingHelloAck: [{ type: 'DIAL' }, { type: 'STREAM_OPENED', ...good }],
  awaitingHello: [{ type: 'ACCEPT', ...good }],
  'open.live': [
    { type: 'ACCEPT', ...good },
    { type: 'HELLO', ...good },
  ],
  'open.probing': [{ type: 'ACCEPT', ...good }, { type: 'HELLO', ...good }, { type: 'KEEPALIVE_DUE' }],
  draining: [{ type: 'ACCEPT', ...good }, { type: 'HELLO', ...good }, { type: 'SHUTDOWN' }],
  'peerDraining.live': [{ type: 'ACCEPT', ...good }, { type: 'HELLO', ...good }, { type: 'GOAWAY' }],
  'peerDraining.probing': [
    { type: 'ACCEPT', ...good },
    { type: 'HELLO', ...good },
    { type: 'GOAWAY' },
    { type: 'KEEPALIVE_DUE' },
  ],
  retired: [{ type: 'ACCEPT', ...good }, { type: 'HELLO', ...good }, { type: 'RETIRED' }],
  refusing: [{ type: 'ACCEPT', ...bad }],
  closed: [{ type: 'DIAL' }, { type: 'STREAM_FAILED' }],
} satisfies Record<string, ConnectionEvent[]>;
type State = keyof typeof paths;

const at = (state: State): MachineDriver<typeof connectionMachine> => {
  const driver = new MachineDriver(connectionMachine, timings);
  driver.send(...paths[state]);
  expect(driver.state).toBe(state);
  return driver;
};

const refusing = ['sendRefused', 'finish'];
const closing = ['finish', 'closeStream'];

describe('a connection', () => {
  it.each<[State, ConnectionEvent, State, string[]]>([
    ['new', { type: 'DIAL' }, 'dialing', ['openStream']],
    ['new', { type: 'ACCEPT', ...good }, 'awaitingHello', []],
    ['new', { type: 'ACCEPT', ...bad }, 'refusing', refusing],
    ['dialing', { type: 'STREAM_OPENED', ...good }, 'awaitingHelloAck', ['sendHello']],
    ['dialing', { type: 'STREAM_OPENED', ...bad }, 'refusing', refusing],
    ['dialing', { type: 'STREAM_FAILED' }, 'closed', closing],
    ['dialing', { type: 'SUPERSEDED' }, 'closed', closing],
    ['dialing', { type: 'SHUTDOWN' }, 'closed', closing],
    ['awaitingHelloAck', { type: 'HELLO_ACK', ...good }, 'open.live', ['admit']],
    ['awaitingHelloAck', { type: 'HELLO_ACK', ...bad }, 'refusing', refusing],
    ['awaitingHelloAck', { type: 'REFUSED' }, 'closed', closing],
    ['awaitingHelloAck', { type: 'PROTOCOL_ERROR' }, 'refusing', refusing],
    ['awaitingHelloAck', { type: 'CLOSED' }, 'closed', closing],
    ['awaitingHelloAck', { type: 'SUPERSEDED' }, 'closed', closing],
    ['awaitingHelloAck', { type: 'SHUTDOWN' }, 'closed', closing],
    ['awaitingHello', { type: 'HELLO', ...good }, 'open.live', ['admit']],
    ['awaitingHello', { type: 'HELLO', ...bad }, 'refusing', refusing],
    ['awaitingHello', { type: 'REFUSED' }, 'closed', closing],
    ['awaitingHello', { type: 'PROTOCOL_ERROR' }, 'refusing', refusing],
    ['awaitingHello', { type: 'CLOSED' }, 'closed', closing],
    ['awaitingHello', { type: 'SHUTDOWN' }, 'closed', closing],
    ['open.live', { type: 'KEEPALIVE_DUE' }, 'open.probing', ['sendPing']],
    ['open.probing', { type: 'DATA_RECEIVED' }, 'open.live', []],
    ['open.live', { type: 'STALLED' }, 'closed', ['recordCloseReason', ...closing]],
    ['open.probing', { type: 'STALLED' }, 'closed', ['recordCloseReason', ...closing]],
    ['open.live', { type: 'IDLE_TIMEOUT' }, 'refusing', ['recordCloseReason', ...refusing]],
    ['open.probing', { type: 'IDLE_TIMEOUT' }, 'open.probing', []],
    ['open.live', { type: 'EXHAUSTED' }, 'refusing', ['recordCloseReason', ...refusing]],
    ['open.probing', { type: 'EXHAUSTED' }, 'refusing', ['recordCloseReason', ...refusing]],
    ['open.live', { type: 'PROTOCOL_ERROR' }, 'refusing', refusing],
    ['open.live', { type: 'REFUSED' }, 'closed', closing],
    ['open.live', { type: 'CLOSED' }, 'closed', closing],
    ['open.live', { type: 'SUPERSEDED' }, 'closed', closing],
    ['open.live', { type: 'GOAWAY' }, 'peerDraining.live', ['drain']],
    ['peerDraining.live', { type: 'KEEPALIVE_DUE' }, 'peerDraining.probing', ['sendPing']],
    ['peerDraining.probing', { type: 'DATA_RECEIVED' }, 'peerDraining.live', []],
    ['peerDraining.live', { type: 'SHUTDOWN' }, 'draining', ['sendGoaway', 'drain']],
    ['peerDraining.live', { type: 'STALLED' }, 'closed', ['recordCloseReason', ...closing]],
    ['peerDraining.live', { type: 'EXHAUSTED' }, 'closed', ['recordCloseReason', ...closing]],
    ['peerDraining.live', { type: 'PROTOCOL_ERROR' }, 'closed', closing],
    ['peerDraining.live', { type: 'REFUSED' }, 'closed', closing],
    ['peerDraining.live', { type: 'CLOSED' }, 'closed', closing],
    ['peerDraining.live', { type: 'SUPERSEDED' }, 'closed', closing],
    ['open.live', { type: 'SHUTDOWN' }, 'draining', ['sendGoaway', 'drain']],
    ['open.probing', { type: 'CLOSED' }, 'closed', closing],
    ['open.live', { type: 'RETIRED' }, 'retired', ['finish', 'retire']],
    ['open.probing', { type: 'RETIRED' }, 'retired', ['finish', 'retire']],
    ['retired', { type: 'CLOSED' }, 'closed', closing],
    ['retired', { type: 'GOAWAY' }, 'retired', []],
    ['draining', { type: 'DRAINED' }, 'closed', ['sendLastGoaway', ...closing]],
    ['draining', { type: 'PROTOCOL_ERROR' }, 'closed', closing],
    ['draining', { type: 'CLOSED' }, 'closed', closing],
    ['draining', { type: 'SUPERSEDED' }, 'closed', closing],
    ['refusing', { type: 'CLOSED' }, 'closed', closing],
  ])('in %s, on %o, goes to %s and does %j', (from, event, to, actions) => {
    const connection = at(from);
    expect(connection.send(event)).toEqual(actions);
    expect(connection.state).toBe(to);
  });

  it.each<[State, string, number, State, object | undefined, string[]]>([
    [
      'awaitingHelloAck',
      'handshakeTimeout',
      3000,
      'refusing',
      { refusal: handshakeTimedOut },
      ['recordCloseReason', ...refusing],
    ],
    [
      'awaitingHello',
      'handshakeTimeout',
      3000,
      'refusing',
      { refusal: handshakeTimedOut },
      ['recordCloseReason', ...refusing],
    ],
    [
      'open.probing',
      'pingTimeout',
      2000,
      'closed',
      { refusal: peerSilent },
      ['recordCloseReason', ...closing],
    ],
    [
      'draining',
      'drainTimeout',
      1500,
      'closed',
      { refusal: drainTimedOut },
      ['recordCloseReason', ...closing],
    ],
    [
      'peerDraining.live',
      'peerDrainTimeout',
      602_000,
      'closed',
      { refusal: drainTimedOut },
      ['recordCloseReason', ...closing],
    ],
    ['refusing', 'linger', 1000, 'closed', undefined, closing],
    ['retired', 'linger', 1000, 'closed', undefined, closing],
  ])('in %s, after %s (%i ms), goes to %s', (from, delay, delayMs, to, refusal, actions) => {
    const connection = at(from);
    expect(connection.timers).toEqual({ [delay]: delayMs });
    expect(connection.fire(delay)).toEqual(actions);
    expect(connection.state).toBe(to);
    expect(connection.params['recordCloseReason']).toEqual(refusal);
  });

  it('sets no timer when another timeout applies, or there is nothing to wait for', () => {
    for (const state of ['new', 'dialing', 'open.live', 'closed'] as const)
      expect(at(state).timers).toEqual({});
  });

  it('reports why it closes: it is idle, its keys are exhausted, or the peer does not read', () => {
    const exhausted = at('open.live');
    exhausted.send({ type: 'EXHAUSTED' });
    expect(exhausted.params['recordCloseReason']).toMatchObject({
      refusal: { code: 'TRANSPORT_KEYS_EXHAUSTED' },
    });
    const unused = at('open.live');
    unused.send({ type: 'IDLE_TIMEOUT' });
    expect(unused.params['recordCloseReason']).toEqual({ refusal: connectionIdle });
    const stalled = at('open.live');
    stalled.send({ type: 'STALLED' });
    expect(stalled.params['recordCloseReason']).toEqual({ refusal: writeStalled });
  });

  it('never admits a peer twice, or one that was rejected', () => {
    for (const state of ['open.live', 'open.probing', 'draining', 'refusing', 'closed'] as const) {
      const connection = at(state);
      expect(connection.send({ type: 'HELLO', ...good }, { type: 'HELLO_ACK', ...good })).toEqual([]);
      expect(connection.state).toBe(state);
    }
  });

  it('accepts a HELLO only as a listener and a HELLO_ACK only as a dialler', () => {
    const dialler = at('awaitingHelloAck');
    dialler.send({ type: 'HELLO', ...good });
    expect(dialler.state).toBe('awaitingHelloAck');
    const listener = at('awaitingHello');
    listener.send({ type: 'HELLO_ACK', ...good });
    expect(listener.state).toBe('awaitingHello');
  });

  it('stays closed once it is closed', () => {
    const connection = at('closed');
    connection.send(
      { type: 'DIAL' },
      { type: 'ACCEPT', ...good },
      { type: 'STREAM_OPENED', ...good },
      { type: 'DATA_RECEIVED' },
    );
    expect(connection.state).toBe('closed');
  });
});
