import { encodeTrace, type TraceStep } from '@cluster/core';
import { expect, test } from 'vitest';
import { displayStep, hitsBreakpoint, parseBreakpoint, stepLine } from '../src/index.ts';
import { jsonOf } from '../src/node/stepper/json.ts';
import { makePalette } from '../src/node/stepper/palette.ts';
import { traceOf } from '../src/node/stepper/read-trace.ts';
import { renderStep } from '../src/node/stepper/render.ts';
import { toyHeader } from './testing.ts';

const place = { kind: 'step', seq: 1, t: 0, node: 'n1', cause: null } as const;

const acquired: TraceStep = {
  ...place,
  core: 'life',
  input: { type: 'TAKEN' },
  machines: [
    {
      machine: 'life',
      instance: 'life',
      event: { type: 'TAKEN' },
      from: 'taking',
      to: 'held',
      taken: ['life.taking -> life.held'],
      context: { note: 'taking' },
      actions: [{ type: 'tellHeld' }],
    },
  ],
  effects: [{ type: 'tellHeld' }],
  view: { state: 'held' },
};

const timer = 'sending:n2/xstate.after.answer.raft.sending.awaitingAnswer';
const timeout = { type: 'TIMER', timer };
const resent: TraceStep = {
  ...place,
  core: 'raft:3',
  input: timeout,
  machines: [
    {
      machine: 'raft.sending',
      instance: 'sending:n2',
      event: { type: 'xstate.after.answer.raft.sending.awaitingAnswer' },
      from: 'awaitingAnswer',
      to: 'reading',
      taken: ['raft.sending.awaitingAnswer -> raft.sending.reading'],
      context: {},
      actions: [],
    },
    {
      machine: 'raft.role',
      instance: 'role',
      event: { type: 'ELECTION_DUE' },
      from: 'follower',
      to: 'preCandidate',
      taken: ['raft.role.follower -> raft.role.preCandidate [asksBeforeStanding]'],
      context: {},
      actions: [],
    },
  ],
  effects: [],
};

/** `runCore` gives this name to the core of a user's machine. */
const ofUser: TraceStep = { ...acquired, core: 'core' };

test('a step is shown with standard terms, and its data is left as it is', () => {
  expect(displayStep(acquired)).toMatchObject({
    input: { type: 'ACQUIRED' },
    machines: [
      {
        machine: 'leases.nodeLease',
        instance: 'leases.nodeLease',
        event: { type: 'ACQUIRED' },
        from: 'acquiring',
        taken: ['leases.nodeLease.acquiring -> leases.nodeLease.held'],
        context: { note: 'taking' },
        actions: [{ type: 'notifyHeld' }],
      },
    ],
    effects: [{ type: 'notifyHeld' }],
  });
  expect(displayStep(resent).input).toEqual({
    type: 'TIMER',
    timer: 'snapshotTransfer:n2/xstate.after.ackTimeout.raft.snapshotTransfer.awaitingAck',
  });
  expect(
    displayStep({
      ...acquired,
      core: 'steward',
      view: { office: 'out', 'suspicion n2': 'standing', other: 'out' },
    }).view,
  ).toEqual({
    election: 'standby',
    'suspicion n2': 'live',
    other: 'out',
  });
  expect(stepLine(resent).text).toBe(
    'n1 moves snapshotTransfer snapshotTransfer:n2 from awaitingAck to reading on timer ackTimeout.',
  );
});

test("a user's machine is not renamed, although it has the ID and the states of one of ours", () => {
  expect(displayStep(ofUser)).toEqual(ofUser);
  expect(hitsBreakpoint(parseBreakpoint('machine=leases.nodeLease'), ofUser)).toBe(false);
  expect(hitsBreakpoint(parseBreakpoint('machine=life event=TAKEN'), ofUser)).toBe(true);
});

test.for([
  [
    'machine=life taking->held event=TAKEN',
    'machine=leases.nodeLease acquiring->held event=ACQUIRED',
    acquired,
  ],
  ['machine=life taking->held', 'machine=life acquiring->held', acquired],
  ['event=TAKEN', 'event=ACQUIRED', acquired],
  [
    'machine=raft.sending/sending:n2 event=answer',
    'machine=raft.snapshotTransfer/snapshotTransfer:n2 event=ackTimeout',
    resent,
  ],
  ['guard=asksBeforeStanding', 'guard=preVoteEnabled', resent],
] as const)('the breakpoints %s and %s are the same', ([released, shown, step]) => {
  for (const text of [released, shown])
    expect([acquired, resent].filter((one) => hitsBreakpoint(parseBreakpoint(text), one))).toEqual([step]);
});

test('the terminal shows a Date and an Error in a context and in a view', () => {
  const values = {
    at: new Date('2001-02-03T04:05:06Z'),
    error: new TypeError('declined', { cause: 'limit' }),
  };
  const machines = ofUser.machines.map((machine) => ({ ...machine, context: values }));
  const cursor = traceOf(encodeTrace([toyHeader, { ...ofUser, machines, view: values }]));
  const screen = renderStep(cursor.view(0), '1 of 1', makePalette(false)).join('\n');
  expect(screen).toContain('at = 2001-02-03T04:05:06.000Z');
  expect(screen).toContain('at 2001-02-03T04:05:06.000Z  error TypeError: declined, caused by limit');
  expect([...jsonOf(cursor, [0])].join('')).toContain(
    '{"at":"2001-02-03T04:05:06.000Z","error":{"name":"TypeError","message":"declined","cause":"limit"}}',
  );
});

test('the terminal shows display names, and its JSON has the released ones', () => {
  const cursor = traceOf(encodeTrace([toyHeader, acquired]));
  const screen = renderStep(cursor.view(0), '1 of 1', makePalette(false)).join('\n');
  expect(screen).toContain('leases.nodeLease  acquiring → held');
  expect(screen).not.toMatch(/TAKEN|tellHeld|life\./);
  const json = [...jsonOf(cursor, [0])].join('');
  expect(json).toContain('"machine":"life"');
  expect(json).not.toMatch(/nodeLease|ACQUIRED|notifyHeld/);
});
