import { packPlain, type TraceRecord, type TraceStep, unpackPlain } from '@cluster/core';
import { expect, it } from 'vitest';
import { nameHash } from '../src/node/name-hash.ts';
import { redactValues as redactEach } from '../src/tracing/redact-values.ts';

const hash = nameHash('a key');
const redactValues = (records: readonly TraceRecord[]): TraceRecord[] => [...redactEach(records, hash)];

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

it('replaces the balancer’s SQL statements with hashes that are at least as long', () => {
  const traceOf = (known: string, other: string): TraceRecord[] => {
    const state = packPlain({ statements: [{ text: known }] });
    const picks = [other, known].map((statement) => ({ type: 'PICK', statement }));
    return [
      { kind: 'checkpoint', ...place, core: 'balancer', state, begins: false, timers: [] },
      { ...(stepOf(picks) as TraceStep), core: 'balancer' },
    ];
  };
  expect(redactValues(traceOf("GET 'a long name'", 'GET b'))).toEqual(
    traceOf(`${hash("GET 'a long name'")}    `, hash('GET b')),
  );
});

it("a participant's reason for voting no is redacted in the vote and in the abort", () => {
  const step = (reason: string) => ({
    ...({ kind: 'step', seq: 1, t: 0, node: 'a', core: 'transactions', cause: null, machines: [] } as const),
    input: { type: 'VOTE', participant: 'north', vote: 'no', reason },
    effects: [{ type: 'notifyCaller', reason: `north could not commit it (${reason})` }],
  });
  expect([...redactValues([step('Key (card)=(4111)\nexists')])]).toEqual([step('redacted')]);
});

it('the hash of a name depends on the key', () => {
  expect(nameHash('a key')('ann')).toBe(hash('ann'));
  expect(new Set([hash('ann'), hash('bob'), nameHash('another key')('ann'), nameHash()('ann')]).size).toBe(4);
});

const name = 'ann@example.com';
const failure = { type: 'FAILURE', what: 'failed', code: 'MANAGER_LEASE_LOST' };
const logged = { type: 'LOGGED', level: 'warn', message: 'failed', fields: {} };

// Among them are the forms that 0.10 has written, which `cluster trace` redacts again.
it.each<[string, { readonly type: string; readonly [field: string]: unknown }, string]>([
  ['claims', { type: 'WANTED', name }, hash(name)],
  ['balancer', { type: 'PICK', newSession: name, sessionHash: 1234 }, '"sessionHash":0'],
  ['health', { type: 'WATCH', peer: `http://db/?user=${name}` }, `http://db/?user=${hash(name)}`],
  [
    'serf',
    { type: 'TAGS_SET', tags: { [name]: name, '~log': 'd' } },
    `{"${hash(name)}":"${hash(name)}","~log":"d"}`,
  ],
  ['serf', { type: 'ASK', name, payload: secret, filters: [{ tag: name, pattern: name }] }, hash(name)],
  ['serf', { type: 'refuseFilter', query: name, filter: { pattern: name, reason: name } }, hash(name)],
  ['transactions', { type: 'ABORT', reason: `the user ${name} cancelled` }, '"reason":"#'],
  ['raft:0', { type: 'FAILED', code: 'RAFT_STATE_MACHINE_FAILED', reason: `no ${name}` }, '(18 characters)'],
  ['world', { ...failure, machine: 'claim', subject: name }, hash(name)],
  ['world', { ...failure, machine: 'leases.lock', subject: name }, hash(name)],
  ['world', { ...failure, machine: 'leases.once', subject: `${name} #2` }, `${hash(name)} #2`],
  [
    'world',
    { ...failure, call: 'locks.acquire', reason: `locks.acquire() failed: lock ${name}` },
    'failed: MANAGER_',
  ],
  [
    'world',
    { ...failure, code: 'UNCAUGHT_EXCEPTION', reason: `TypeError: ${name}` },
    'TypeError: (15 characters)',
  ],
  ['world', { ...logged, message: `RAFT_STATE_MACHINE_FAILED: ${name}` }, '_FAILED: (15 characters)'],
  ['world', { ...logged, message: `ignoring query "${name}" from "b"` }, 'ignoring query ('],
  ['world', { ...logged, fields: { error: `SQL_REJECTED: ${name}` } }, 'SQL_REJECTED: (15 characters)'],
  ['world', { ...logged, fields: { code: 'TRANSPORT_REMOTE_ERROR', reason: name } }, '(15 characters)'],
])('a name in the core %s is replaced: %j', (core, input, replacement) => {
  const text = JSON.stringify(redactValues([{ ...(stepOf([input]) as TraceStep), core, effects: [] }]));
  expect(text).not.toContain(name);
  expect(text).toContain(replacement);
});

it.each<[string, { readonly type: string; readonly [field: string]: unknown }]>([
  ['serf', { type: 'MEMBER', name: 'n2' }],
  ['transactions', { type: 'ABORT', reason: 'its callback failed' }],
  ['raft:0', { type: 'FAILED', code: 'DISK_NO_SPACE', reason: 'The disk is full.' }],
  ['world', { ...logged, message: 'SWIM_JOIN_FAILED: Failed to join any seed.' }],
  ['world', { ...logged, fields: { code: 'TRANSPORT_PROTOCOL_ERROR', reason: 'a frame is too long' } }],
])('what is ours in the core %s stays: %j', (core, input) => {
  const step = { ...(stepOf([input]) as TraceStep), core };
  expect(redactValues([step])).toEqual([step]);
});
