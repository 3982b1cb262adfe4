/** Planted bugs, from a failing seed to the step at which the bug acted. */
import type { TraceBreak } from '@cluster/core/support';
import { explainViolation, type Story } from '@cluster/lab/internal';
import { World } from '@cluster/sim';
import { openRun } from '@cluster/worlds/lab';
import { expect, test } from 'vitest';

function storyOfFirstFailure(world: string, mutant: string, kind: string): Story {
  for (let seed = 1; seed <= 200; seed++) {
    const runToEnd = (trace: boolean): ReturnType<typeof openRun> => {
      const run = openRun({ world, seed, mutant, faults: true }, { trace });
      while (!run.isOver) run.advance({ steps: 5000 });
      return run;
    };
    if (runToEnd(false).failure?.subject?.kind !== kind) continue;
    const { failure, records } = runToEnd(true);
    return explainViolation(
      failure as TraceBreak,
      records.toSorted((a, b) => a.seq - b.seq),
    );
  }
  throw new Error(`No seed of ${mutant} violates an invariant about a ${kind}.`);
}

test.each([
  ['raft', 'voteNotPersisted', 'term', /^n\d votes for (n\d|itself) in term \d/],
  ['raft', 'oldTermsCounted', 'log index', /^n\d commits entry \d+ of term (\d+) as leader of term (?!\1,)/],
  ['swim', 'refutationsIgnored', 'member', /^n\d leaves its record of n\d unchanged on .*vetoed/],
  ['manager', 'votedTooEarly', 'transaction', /^n\d moves participant \S+ from working to prepared/],
  ['manager', 'lapseIgnored', 'lock', /^n\d moves lock \d+ from waiting to held/],
])(
  'in the story of %s with the bug %s, about a %s, the faulty step is among the first three',
  (world, mutant, kind, faulty) => {
    const { steps, related } = storyOfFirstFailure(world, mutant, kind);
    expect(steps.slice(0, 3).map(({ text }) => text)).toContainEqual(expect.stringMatching(faulty));
    expect(steps.length).toBeLessThanOrEqual(4);
    expect(related).toEqual(expect.arrayContaining(steps.map(({ seq }) => seq)));
  },
);

test.each([
  ['raft', 'registersCached', 'read', /^n\d answers the read on/],
  ['manager', 'answersWithoutCopy', 'slot', /^n\d (moves|creates) slot \d/],
  ['transport', 'sendsTwice', 'link', /^n\d receives frame \d+ from/],
])('the story of %s with the bug %s is about a %s', (world, mutant, kind, step) => {
  const { steps } = storyOfFirstFailure(world, mutant, kind);
  expect(steps.map(({ text }) => text)).toContainEqual(expect.stringMatching(step));
});

test('the ping of a member that stays dead is listed among the inputs without effect, and stays in the filter', () => {
  const { ignored = [], related } = storyOfFirstFailure('swim', 'deathsUntold', 'member');
  expect(ignored.map(({ text }) => text)).toContainEqual(
    expect.stringMatching(/^n\d handles ping\b.* from n\d: no state change, only send ack, dead/),
  );
  expect(related).toEqual(expect.arrayContaining(ignored.map(({ seq }) => seq)));
});

test('the faults are those that took effect, whether a script or the world caused them', () => {
  const world = new World({ seed: 1, trace: true });
  for (const name of ['a', 'b']) world.spawn(name, () => ({}));
  world.after(1, () => world.crash('a'));
  world.schedule([
    { atMs: 2, type: 'crash', node: 'a' },
    { atMs: 3, type: 'cut', from: 'a', to: 'b' },
    { atMs: 4, type: 'restart', node: 'a' },
    { atMs: 5, type: 'drift', node: 'b', rate: 1.5 },
    { atMs: 6, type: 'drift', node: 'b', rate: 1 },
    { atMs: 7, type: 'heal' },
    { atMs: 8, type: 'pause', node: 'b' },
  ]);
  world.after(9, () => world.fail('it holds', 'it does not'));
  expect(() => world.runFor(10)).toThrow('it does not');
  const { faults } = explainViolation(world.broke as TraceBreak, world.records);
  expect(faults.map(({ text }) => text)).toEqual([
    'a crashes (restarts at 4.0 ms).',
    'The link a → b is cut (healed at 7.0 ms).',
    'Fault drift: node b, rate 1.5.',
    'b is paused.',
  ]);
});
