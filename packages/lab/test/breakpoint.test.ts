import type { TraceStep } from '@cluster/core';
import { expect, it } from 'vitest';
import { formatBreakpoint, hitsBreakpoint, parseBreakpoint } from '../src/breakpoint.ts';

function stepOf(
  from: string,
  to: string,
  event: string,
  taken = [`${from} -> ${to} [hasQuorum]`],
): TraceStep {
  const machine = { machine: 'raft.role', instance: 'role', event: { type: event }, from, to, taken };
  const input = { type: 'MESSAGE', message: { type: 'voteResponse' } };
  const place = { seq: 1, t: 0, node: 'n1', core: 'raft:0', cause: null };
  return { kind: 'step', ...place, input, machines: [{ ...machine, context: {}, actions: [] }], effects: [] };
}

const steps = {
  elected: stepOf('candidate', 'leader.steady', 'VOTE_GRANTED'),
  transfer: stepOf('leader.steady', 'leader.transferring', 'xstate.after.idle.raft.role.leader'),
  ignored: stepOf('leader.steady', 'leader.steady', 'VOTE_GRANTED', []),
};

it.each([
  ['leader', ['elected']],
  ['state=steady', ['elected']],
  ['state=leader.transferring', ['transfer']],
  ['state=lead', []],
  ['node=n2 state=leader', []],
  ['node=n1,machine=raft.role/role,state=leader', ['elected']],
  ['machine=swim.member', []],
  ['candidate -> leader', ['elected']],
  ['transition=follower->leader', []],
  ['transition=leader->*', ['transfer']],
  ['transition=leader->steady', []],
  ['event=VOTE_GRANTED', ['elected', 'ignored']],
  ['event=VOTE_GRANTED guard=hasQuorum', ['elected']],
  ['event=idle', ['transfer']],
  ['event=voteResponse', ['elected', 'transfer', 'ignored']],
  ['machine=raft.role event=voteResponse', []],
])('%s hits %j', (text, expected) => {
  const breakpoint = parseBreakpoint(text);
  const hit = Object.entries(steps).filter(([, step]) => hitsBreakpoint(breakpoint, step));
  expect(hit.map(([name]) => name)).toEqual(expected);
  expect(parseBreakpoint(formatBreakpoint(breakpoint))).toEqual(breakpoint);
});

it.each([' ', 'colour=red', 'state=', 'leader follower', 'transition=leader', '=x'])(
  'rejects "%s"',
  (text) => {
    expect(() => parseBreakpoint(text)).toThrow(expect.objectContaining({ code: 'LAB_BREAKPOINT_INVALID' }));
  },
);
