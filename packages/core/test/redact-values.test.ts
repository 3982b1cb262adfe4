import { packPlain, type TraceRecord, type TraceStep, unpackPlain } from '@cluster/core';
import { expect, it } from 'vitest';
import { redactValues as redactEach } from '../src/tracing/redact-values.ts';

const redactValues = (records: readonly TraceRecord[]): TraceRecord[] => [...redactEach(records)];

const secret = Uint8Array.of(1, 2, 3);
const zeros = new Uint8Array(3);
const place = { seq: 1, t: 0, node: 'a', core: 'raft:0' } as const;

/** Every kind of place where a Raft log holds application data. */
const partsWith = (bytes: Uint8Array) => [
  { type: 'APPLIED', results: [bytes] },
  { type: 'respond', answer: { status: 'applied', result: bytes } },
  { type: 'send', message: { type: 'snapshot', offset: 7, bytes } },
  { type: 'persist', entries: [{ kind: 'command', command: bytes }] },
  { type: 'apply', entries: [{ index: 1, command: bytes }] },
];
const stepOf = (effects: readonly { readonly type: string }[]): TraceRecord => ({
  kind: 'step',
  ...place,
  input: effects[0] ?? { type: 'TIMER' },
  cause: null,
  machines: [],
  effects,
});

it('replaces commands, results and snapshot chunks with zeros, in steps and in checkpoints', () => {
  expect(redactValues([stepOf(partsWith(secret))])).toEqual([stepOf(partsWith(zeros))]);
  const state = packPlain(partsWith(secret));
  const [blank] = redactValues([{ kind: 'checkpoint', ...place, state, begins: false, timers: [] }]);
  expect(blank?.kind === 'checkpoint' && unpackPlain(blank.state)).toEqual(partsWith(zeros));
});

it('keeps the entries that a replay has to read', () => {
  const persist = {
    type: 'persist',
    entries: ['configuration', 'noop'].map((kind) => ({ kind, command: secret })),
  };
  expect(redactValues([stepOf([persist])])).toEqual([stepOf([persist])]);
});

it('replaces the balancer’s SQL statements with numbers', () => {
  const traceOf = (known: string, other: string): TraceRecord[] => {
    const state = packPlain({ statements: [{ text: known }] });
    const picks = [other, known].map((statement) => ({ type: 'PICK', statement }));
    return [
      { kind: 'checkpoint', ...place, core: 'balancer', state, begins: false, timers: [] },
      { ...(stepOf(picks) as TraceStep), core: 'balancer' },
    ];
  };
  expect(redactValues(traceOf("GET 'a'", 'GET b'))).toEqual(traceOf('#1     ', '#2   '));
});

it("a participant's reason for voting no is redacted in the vote and in the abort", () => {
  const step = (reason: string) => ({
    ...({ kind: 'step', seq: 1, t: 0, node: 'a', core: 'transactions', cause: null, machines: [] } as const),
    input: { type: 'VOTE', participant: 'north', vote: 'no', reason },
    effects: [{ type: 'notifyCaller', reason: `north could not commit it (${reason})` }],
  });
  expect([...redactValues([step('Key (card)=(4111)\nexists')])]).toEqual([step('redacted')]);
});
