import { describe, expect, it } from 'vitest';
import type { TimerInput } from '@cluster/core';
import {
  type Hello,
  TransportCore,
  type TransportEffect,
  type TransportInput,
} from '@cluster/transport/internal';

const limits = {
  messageBytesMax: 65_536,
  streamWindowBytes: 65_536,
  sessionWindowBytes: 65_536,
  streamsMax: 100,
  streamBufferBytes: 65_536,
  streamsBufferBytes: 65_536,
};
const party = {
  clusterName: 'prod',
  nodeId: 'a',
  bootId: 'a1',
  codecHashes: {},
  capabilities: ['release.0.11'],
  limits,
};
const identity = { clusterName: 'prod', role: 'node' as const, id: 'b' };

const helloOfB = (changes: Partial<Hello>): Hello => ({
  ...party,
  versionMin: 1,
  versionMax: 1,
  nodeId: 'b',
  bootId: 'b1',
  expectedId: 'a',
  line: 'control',
  sessionId: null,
  proposedId: null,
  received: 0,
  ...changes,
});

/** The core of node `a`, which takes inputs and returns effects. Each input comes `stepMs` after the last. */
function core(stepMs = 0): (...inputs: (TransportInput | TimerInput)[]) => TransportEffect[] {
  let nowMs = 0;
  const ms = 1000;
  const made = new TransportCore({
    ...party,
    seed: 1,
    peersMax: 10,
    handshakeTimeoutMs: ms,
    pingTimeoutMs: ms,
    drainTimeoutMs: ms,
    lingerMs: ms,
    backoffMinMs: 50,
    backoffMaxMs: ms,
    dialAttemptsMax: 4,
    yieldTimeoutMs: ms,
    resumeTimeoutMs: ms,
    pastSessionsMax: 16,
    pastSessionsMs: 60 * ms,
  });
  return (...inputs) => {
    const effects: TransportEffect[] = [];
    for (const input of inputs)
      made.handle(input, (nowMs += stepMs), {
        observer: null,
        emit: (effect) => void effects.push(effect as TransportEffect),
      });
    return effects;
  };
}

/** `a` has dialled `b`, and the response of `b` says that it had dialled too, with the proposal `old`. */
function connected(): ReturnType<typeof core> {
  const tell = core();
  const said = tell(
    { type: 'NEEDED', peer: 'b' },
    { type: 'DIALLED', connection: 2, identity, refusal: null },
  );
  const [sent] = said.flatMap((effect) => (effect.type === 'sendHello' ? [effect] : []));
  const hello = helloOfB({ sessionId: sent?.hello.proposedId ?? null, proposedId: 'old' });
  expect(tell({ type: 'HELLO_ACK', connection: 2, hello })).toContainEqual(
    expect.objectContaining({ type: 'attach', connection: 2, resumed: false }),
  );
  return tell;
}

const comes = (proposedId: string): TransportInput[] => [
  { type: 'ACCEPTED', connection: 1, identity, refusal: null },
  { type: 'HELLO', connection: 1, hello: helloOfB({ proposedId }) },
];
const kinds = (effects: readonly TransportEffect[]): string[] => effects.map(({ type }) => type);

describe('a session that the peer has ended without this side knowing', () => {
  it('is not proposed again', () => {
    const tell = core();
    const dial = (connection: number): string => {
      const effects = tell({ type: 'DIALLED', connection, identity, refusal: null });
      const [sent] = effects.flatMap((effect) => (effect.type === 'sendHello' ? [effect.hello] : []));
      return sent?.proposedId ?? '';
    };
    const refused = (connection: number, code: string): void => {
      const effects: readonly { readonly type: string; readonly timer?: string }[] = tell({
        type: 'REFUSED',
        connection,
        refusal: { code, reason: 'said the peer' },
      });
      const timer = effects.find(
        (effect) => effect.type === 'setTimer' && effect.timer?.startsWith('pool:b'),
      );
      tell({ type: 'TIMER', timer: timer?.timer ?? '' });
    };
    tell({ type: 'NEEDED', peer: 'b' });
    const first = dial(2);
    refused(2, 'TRANSPORT_TOO_MANY_PEERS');
    expect(first).not.toBe('');
    expect(dial(4)).toBe(first);
    refused(4, 'TRANSPORT_SESSION_ENDED');
    expect(['', first]).not.toContain(dial(6));
  });
});

describe('two nodes that dial each other simultaneously', () => {
  it('do not let a stale HELLO end the new session', () => {
    const effects = connected()(...comes('old'));
    expect(effects).toContainEqual(
      expect.objectContaining({
        type: 'sendRefused',
        refusal: expect.objectContaining({ code: 'TRANSPORT_DUPLICATE_CONNECTION' }) as object,
      }),
    );
    expect(kinds(effects)).not.toContain('lose');
  });

  it('accept a peer that really starts over', () => {
    expect(kinds(connected()(...comes('new')))).toEqual(expect.arrayContaining(['lose', 'attach']));
  });
});

describe('a HELLO of a stopped process that arrives after its successor has connected', () => {
  const accepted = (connection: number): TransportInput => ({
    type: 'ACCEPTED',
    connection,
    identity,
    refusal: null,
  });
  const greets = (connection: number, bootId: string): TransportInput => ({
    type: 'HELLO',
    connection,
    hello: helloOfB({ bootId, proposedId: `session-${connection}` }),
  });

  it('is refused, and does not lock out the successor', () => {
    const tell = core();
    tell(accepted(1), accepted(3), greets(3, 'successor'));
    const late = kinds(tell(greets(1, 'stopped')));
    expect(late).toContain('sendRefused');
    expect(late).not.toContain('lose');
    expect(kinds(tell(accepted(5), greets(5, 'successor')))).toContain('attach');
  });

  it('is refused also if the end of its TLS handshake was delayed with it', () => {
    const tell = core();
    tell(accepted(1), greets(1, 'successor'), {
      type: 'ACCEPTED',
      connection: 3,
      identity,
      refusal: null,
      handshakeMs: 300,
    });
    expect(kinds(tell(greets(3, 'stopped')))).toContain('sendRefused');
  });

  it('is refused also if this node had begun to dial the successor before', () => {
    const tell = core(1);
    const [sent] = tell({ type: 'NEEDED', peer: 'b' }, accepted(1), {
      type: 'DIALLED',
      connection: 2,
      identity,
      refusal: null,
    }).flatMap((effect) => (effect.type === 'sendHello' ? [effect] : []));
    const hello = helloOfB({ bootId: 'successor', sessionId: sent?.hello.proposedId ?? null });
    expect(kinds(tell({ type: 'HELLO_ACK', connection: 2, hello }))).toContain('attach');
    expect(kinds(tell(greets(1, 'stopped')))).toContain('sendRefused');
  });

  it('is refused also if the connection of the successor has broken meanwhile', () => {
    const tell = core(1);
    const refusal = { code: 'TRANSPORT_CONNECTION_LOST', reason: 'cut' };
    tell(accepted(1), accepted(3), greets(3, 'successor'), {
      type: 'CLOSED',
      connection: 3,
      refusal,
      redial: true,
    });
    expect(kinds(tell(greets(1, 'stopped')))).toContain('sendRefused');
  });

  it('is not assumed for a connection that is accepted in the same millisecond as an earlier dial', () => {
    expect(kinds(connected()(accepted(1), greets(1, 'successor')))).toContain('attach');
  });

  it('does not keep a later process from replacing that successor', () => {
    const tell = core();
    tell(accepted(1), accepted(3), greets(3, 'successor'), greets(1, 'stopped'));
    expect(kinds(tell(accepted(5), greets(5, 'next')))).toEqual(expect.arrayContaining(['lose', 'attach']));
  });
});
