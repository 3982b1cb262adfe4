/** What a state machine is given must not depend on the role of its replica, and its shape must fit an interface. */
import { toPromise } from '@cluster/core/support';
import { expect, it } from 'vitest';
import type { ApplyBatch, StateMachine } from '../src/index.ts';
import { StateMachineCaller } from '../src/state-machine-caller.ts';
import { ManualClock } from './support/clock.ts';
import { TestGroup } from './support/group.ts';
import { Ledger, text, words } from './support/ledger.ts';

function recordingGroup(names: readonly string[], flags: Partial<StateMachine> = {}) {
  const entries: ApplyBatch['entries'][number][] = [];
  const group = new TestGroup(names, {
    ledger: () => {
      const ledger = new Ledger();
      const apply = ledger.apply.bind(ledger);
      ledger.apply = (batch, done) => {
        entries.push(...batch.entries);
        apply(batch, done);
      };
      return Object.assign(ledger, flags);
    },
  });
  return { clock: group.clock, leader: group.electLeader().replica, entries };
}

it.each([
  [['a', 'b', 'c'], {}],
  [['a', 'b', 'c'], { sharedCommands: true }],
  [['a'], {}],
  [['a'], { sharedCommands: true }],
])('members %j with %j get a proposed Buffer as a plain Uint8Array', (names, flags) => {
  const { clock, entries, leader } = recordingGroup(names, flags);
  leader.propose(Buffer.from('5'), {}, () => undefined);
  clock.advance(200);
  expect(entries.map(({ command }) => command)).toStrictEqual(names.map(() => Uint8Array.of(53)));
});

it('refuses plainCommands', () => {
  expect(() => recordingGroup(['a'], { plainCommands: true } as object)).toThrow('plainCommands was removed');
});

it('all replicas get the same session, although the caller reuses its object', () => {
  const { clock, entries, leader } = recordingGroup(['a', 'b', 'c']);
  const session = { clientId: 0, sequence: 1, user: 'ann' };
  leader.openSession((opened) => (session.clientId = opened.ok ? opened.value : 0));
  clock.advance(200);
  leader.propose(text('x'), { session }, () => undefined);
  session.sequence++;
  clock.advance(200);
  const expected = { clientId: session.clientId, sequence: 1 };
  expect(entries.map((entry) => entry.session)).toEqual([expected, expected, expected]);
});

const empty = { appliedIndex: 0, sessions: [] };
const apply = (command: Uint8Array): number[] => [...command];

function restore(given: object): Promise<unknown> {
  const options = { groupId: 0, clock: new ManualClock(), log: () => undefined };
  return toPromise(new StateMachineCaller({ ...options, stateMachine: given as StateMachine }).restore);
}

it.each([
  ['snapshot() is missing', { apply, restore: () => undefined }],
  ['snapshot() is missing', { apply: () => undefined, restore: async (bytes: Uint8Array) => bytes }],
  ['snapshot() is missing', { apply: apply.bind(null), restore: words }],
  ['restore(done) lacks', { apply: (_batch: unknown, _done: unknown) => 0, restore: async () => empty }],
])('an object that fits no interface fails to start: %s', async (problem, given) => {
  await expect(restore(given)).rejects.toThrow(problem);
});

it('a wrapper with rest parameters may call back later', async () => {
  const wrapper: StateMachine = {
    apply: (...args) => args[1]({ ok: true, value: [] }),
    restore: (...args) => queueMicrotask(() => args[0]({ ok: true, value: empty })),
  };
  expect(await restore(wrapper)).toEqual(empty);
});
