/** What the page makes of a removal that cannot finish. Whole nodes run in virtual time, and record as real ones do. */
import { MachineCore, replay, RingRecorder, Tracer, type TraceRecord } from '@cluster/core';
import { traceHeader } from '@cluster/core/internal';
import { removalMachine } from '@cluster/manager/machines';
import { simulatedManager } from '@cluster/manager/simulated';
import { World } from '@cluster/sim';
import { expect, test } from 'vitest';
import { headlineOf, sentenceOf } from '../src/page/run/incidents/headline.ts';
import { type Incident, severities } from '../src/page/run/incidents/incident.ts';
import { incidentsOf } from '../src/page/run/incidents/incidents.ts';
import { RunLog } from '../src/page/run/run-log.ts';
import { titleOf } from '../src/page/run/titles.ts';
import { originMs } from './drafts.ts';

type Manager = ReturnType<typeof simulatedManager>;

/** Three voters and the spare `d`, whose disk is full, so it cannot take a vote. Only `b` is traced. */
async function withFullSpare(ringSteps: number) {
  const world = new World({ seed: 1 });
  const sink = new RingRecorder(ringSteps, undefined, 256);
  const tracer = new Tracer({ sink, sharedMs: () => originMs + world.nowMs });
  const managers = new Map<string, Manager>();
  const start = async (name: string): Promise<void> => {
    world.spawn(name, (ports) => {
      const config = { voters: { expect: 3 }, join: name === 'a' ? [] : [`${world.addressOf('a')}:7946`] };
      managers.set(
        name,
        simulatedManager({ ...ports, tracer: name === 'b' ? tracer : undefined }, { config }),
      );
      return {};
    });
    await world.settle((managers.get(name) as Manager).start());
  };
  for (const name of ['a', 'b', 'c']) await start(name);
  await world.pass(4000);
  await start('d');
  await world.pass(2000);
  world.perform({ type: 'diskFull', node: 'd', full: true });
  const records = (): readonly TraceRecord[] => [...sink.dump(traceHeader())];
  const open = (): RunLog => {
    const log = new RunLog(traceHeader());
    log.append(records().filter((record) => record.kind !== 'header'));
    return log;
  };
  return { world, b: managers.get('b') as Manager, records, open };
}

const aboutRemovals = (log: RunLog): readonly Incident[] =>
  incidentsOf(log).filter(({ text }) => text.includes('removal'));

test('a stuck removal shows its step, also after the ring has wrapped', async () => {
  const { b, open, world } = await withFullSpare(512);
  void b.removeNode('c').catch(() => undefined);
  await world.pass(1000);
  expect(aboutRemovals(open())).toEqual([]);
  await world.pass(19_000);
  const log = open();
  expect(log.steps.some(({ input }) => input.type === 'MISSED')).toBe(true);
  const headline = headlineOf(incidentsOf(log)) as Incident;
  expect(sentenceOf(headline)).toMatch(
    /^The removal of c has waited in one step for (19|20)\S* s: b promotes a successor of c, if it needs one\.$/,
  );
  expect(log.steps[headline.index]?.machines.at(-1)).toMatchObject({
    machine: 'manager.removal',
    to: 'promoting',
  });
});

test('a failed attempt names its step, and is minor once a retry has succeeded', async () => {
  const { b, open, records, world } = await withFullSpare(100_000);
  await world.settle(Promise.allSettled([1000, 2000].map((timeoutMs) => b.removeNode('c', { timeoutMs }))));
  await world.pass(6000);
  expect(aboutRemovals(open())).toMatchObject([
    {
      text: expect.stringContaining(
        'b: removal attempt failed (c): MANAGER_CHANGE_UNFINISHED, while promoting a successor',
      ),
      severity: severities.warning,
    },
  ]);
  world.perform({ type: 'diskFull', node: 'd', full: false });
  await world.settle(b.removeNode('c'));
  const log = open();
  expect(aboutRemovals(log).map(({ severity }) => severity)).toEqual([severities.minor]);
  const titlesOf = (core: string): readonly string[] =>
    log.steps.flatMap((step, index) => (step.core === core ? titleOf(log, index) : []));
  expect(titlesOf('removal:1')).toEqual([
    'promotes a successor of c, if it needs one',
    'ends its attempt to remove c',
    'promotes a successor of c, if it needs one',
    'checks the quorum without c',
    'removes c from the quorum roster',
    'removes c from the main group',
    'records the tombstone of c',
    'has removed c',
  ]);
  // Concurrent attempts have a core each, and later ones reuse them.
  expect(titlesOf('removal:2')).toHaveLength(2);
  expect(titlesOf('removal:3')).toEqual([]);
  expect(replay(records(), 'b', 'removal:1', () => new MachineCore(removalMachine))).toMatchObject({
    steps: 8,
    divergence: null,
  });
});
