import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { describe, expect, it } from 'vitest';
import {
  decodeTrace,
  Driver,
  encodeTrace,
  Prng,
  type ProtocolCore,
  type TraceRecord,
  type TraceStep,
} from '@cluster/core';
import { World } from '@cluster/sim';
import { readTrace, traceOf } from '../src/node/stepper/read-trace.ts';
import type { StepView } from '../src/node/stepper/trace-cursor.ts';
import { TraceLines } from '../src/node/stepper/trace-lines.ts';
import { toyTrace } from './testing.ts';

const { header, records } = decodeTrace(toyTrace());
const cursor = traceOf(toyTrace());
const all = Array.from({ length: cursor.length }, (_, i) => i);

/** The reference implementation of a moment: applies every record from the start up to it. */
function fold(upTo: number): Pick<StepView, 'timers' | 'states'> {
  const last = cursor.step(upTo) as TraceStep;
  let timers = new Map<string, number>();
  const states = new Map<string, { core: string; machine: string; instance: string; state: string }>();
  const steps = records.filter((one): one is TraceStep => one.kind === 'step');
  const end = records.indexOf(steps[upTo + 1] as TraceRecord);
  for (const record of records.slice(0, end === -1 ? undefined : end)) {
    if (record.kind !== 'step' && record.kind !== 'checkpoint') continue;
    if (record.node !== last.node || record.core !== last.core) continue;
    if (record.kind === 'checkpoint') {
      timers = new Map(record.timers.map(({ timer, dueMs }) => [timer, dueMs]));
      if (record.begins) states.clear();
      continue;
    }
    if (record.input.type === 'TIMER') timers.delete((record.input as unknown as { timer: string }).timer);
    for (const effect of record.effects as readonly { type: string; timer: string; delayMs: number }[]) {
      if (effect.type === 'setTimer') timers.set(effect.timer, record.t + effect.delayMs);
      if (effect.type === 'cancelTimer') timers.delete(effect.timer);
    }
    for (const { machine, instance, to } of record.machines) {
      if (to === '') states.delete(machine + instance);
      else states.set(machine + instance, { core: record.core, machine, instance, state: to });
    }
  }
  const touched = (machine: string, instance: string): boolean =>
    last.machines.some((one) => one.machine === machine && one.instance === instance);
  return {
    timers: [...timers]
      .map(([timer, dueMs]) => ({ timer, dueMs, inMs: dueMs - last.t }))
      .toSorted((a, b) => a.dueMs - b.dueMs),
    states: [...states.values()]
      .map((one) => ({ ...one, changed: touched(one.machine, one.instance) }))
      .toSorted((a, b) => (a.machine < b.machine ? -1 : 1)),
  };
}

describe('a cursor over a trace', () => {
  it('shows at every step the state after applying all earlier steps', () => {
    expect(all.length).toBeGreaterThan(12);
    for (const index of all) expect(cursor.view(index)).toMatchObject(fold(index));
  });

  it('shows the same however a step has been reached', () => {
    const forward = all.map((index) => cursor.view(index));
    const back = all.toReversed().map((index) => cursor.view(index));
    expect(back.toReversed()).toEqual(forward);
    const fresh = traceOf(toyTrace());
    expect(fresh.view(9)).toEqual(forward[9]);
  });

  it('knows the cause and the consequences of a step, across nodes', () => {
    const lit = cursor.next(-1, 1, ({ node, input }) => node === 'n1' && input.type === 'ON');
    const woken = cursor.next(-1, 1, ({ node, input }) => node === 'n2' && input.type === 'ON');
    expect(cursor.view(woken).cause).toMatchObject({ node: 'n1', input: 'ON' });
    expect(cursor.causeOf(woken)).toBe(lit);
    expect(cursor.view(lit).cause).toBeNull();
    expect(cursor.consequencesOf(lit)).toContain(woken);
    expect(cursor.view(lit).consequences.map(({ node, input }) => `${node} ${input}`)).toEqual([
      'n2 ON',
      'n1 TIMER',
    ]);
  });

  it('drops machines and timers from before a crash, and removed ones', () => {
    const again = cursor.next(all.length, -1, ({ node, input }) => node === 'n2' && input.type === 'START');
    const { states, timers } = cursor.view(again);
    expect(states.map(({ machine, state }) => [machine, state])).toEqual([
      ['toy.lamp', 'dark'],
      ['toy.moth', 'resting'],
    ]);
    expect(timers).toEqual([{ timer: 'watch', dueMs: 120, inMs: 100 }]);
    const gone = cursor.next(-1, 1, ({ input }) => input.type === 'GO_AWAY');
    expect(cursor.view(gone).states.map(({ machine }) => machine)).toEqual(['toy.lamp']);
    expect(cursor.view(gone - 1).states.length).toBe(2);
  });

  it('takes the timers of a trace that begins in the middle from its first checkpoint', () => {
    const from = records.findIndex((one, i) => one.kind === 'checkpoint' && one.node === 'n1' && i > 2);
    const tail = traceOf(encodeTrace([header, ...records.slice(from)]));
    const index = tail.next(-1, 1, ({ node }) => node === 'n1');
    const seq = tail.step(index)?.seq ?? -1;
    expect(tail.view(index).timers).toEqual(cursor.view(cursor.indexOf(seq)).timers);
    expect(tail.view(index).timers.length).toBeGreaterThan(0);
  });

  it('reads a long trace on demand, and shows the same from any starting position', () => {
    const seqsAtOnce = Math.max(...records.map((record) => (record.kind === 'header' ? 0 : record.seq)));
    const long = Array.from({ length: 60 }, (_, round) =>
      records.map((record): TraceRecord => {
        if (record.kind === 'header') return record;
        const seq = record.seq + round * seqsAtOnce;
        if (record.kind !== 'step') return { ...record, seq };
        const cause = record.cause === null ? null : record.cause + round * seqsAtOnce;
        return { ...record, seq, cause };
      }),
    ).flat();
    // As where a core calls another: the step that began first is written last.
    const mixed = [...long];
    for (let i = 0; i + 1 < long.length; i += 5) {
      const [one, next] = [long[i], long[i + 1]];
      if (one?.kind === 'step' && next?.kind === 'step' && one.node !== next.node)
        mixed.splice(i, 2, next, one);
    }
    expect(mixed.filter((record, i) => record !== long[i]).length).toBeGreaterThan(100);
    const [straight, walked] = [long, mixed].map((all) => traceOf(encodeTrace([header, ...all])));
    if (!straight || !walked) throw new Error('two traces');
    expect(walked.length).toBe(cursor.length * 60);
    const inOrder = Array.from({ length: straight.length }, (_, i) => ({ ...straight.view(i) }));
    const random = Prng.fromSeed(7);
    for (let i = 0; i < 40; i++) {
      const index = random.below(straight.length);
      for (const one of [index, Math.max(0, index - 1), Math.max(0, index - 90)])
        expect(walked.view(one)).toEqual(inOrder[one]);
    }
  });

  it.each<[string, (text: string) => Buffer]>([
    [
      'with a byte-order mark and Windows line ends',
      (text) => Buffer.from(`\uFEFF${text.replaceAll('\n', '\r\n')}`),
    ],
    ['as UTF-16', (text) => Buffer.from(`\uFEFF${text}`, 'utf16le')],
    ['as UTF-16 without a mark', (text) => Buffer.from(text, 'utf16le')],
  ])('reads one that was saved %s', async (_how, save) => {
    const path = join(mkdtempSync(join(tmpdir(), 'cluster-trace-')), 'saved.cltrace');
    writeFileSync(path, save(toyTrace()));
    const saved = await readTrace(path);
    expect([saved.length, saved.view(9)]).toEqual([cursor.length, cursor.view(9)]);
    saved.close();
    rmSync(dirname(path), { recursive: true });
  });

  it('ends where the file does, also when that has become shorter since it was opened', () => {
    const lines = new TraceLines({ size: 100, read: () => 0, close: () => undefined });
    expect(lines.at(40)).toEqual({ text: '', next: 41, isWhole: false });
  });

  it('finds a step number, or the next one that exists', () => {
    expect(cursor.step(cursor.indexOf(4))?.seq).toBe(4);
    expect(cursor.indexOf(0)).toBe(0);
    expect(cursor.indexOf(10_000)).toBe(-1);
  });
});

describe('a trace of a simulated world', () => {
  const world = new World({ seed: 1, trace: true, network: { duplicateRate: 1 } });
  for (const name of ['n1', 'n2', 'n3'])
    world.spawn(name, ({ messages, clock, tracer }) => {
      const port = messages('x');
      const core: ProtocolCore<{ type: 'GO' | 'HEARD' }, { type: 'greet' }> = {
        handle: (input, _nowMs, out) => {
          if (input.type === 'GO') out.emit({ type: 'greet' });
        },
        checkpoint: () => new Uint8Array(0),
        restore: () => undefined,
      };
      let heard = 0;
      const execute = (): void => ['n2', 'n3'].forEach((to) => port.send(to, Uint8Array.of(1)));
      const view = () => ({ heard, name });
      const onBug = (): void => undefined;
      const driver = new Driver({ node: name, name: 'greeter', core, clock, execute, onBug, tracer, view });
      port.onMessage(() => {
        heard++;
        driver.dispatch({ type: 'HEARD' });
      });
      if (name === 'n1') clock.setTimer(5, () => driver.dispatch({ type: 'GO' }));
      return {};
    });
  world.cut('n1', 'n3');
  world.runFor(50);
  const simulated = traceOf(encodeTrace(world.trace()));
  const find = (type: string): StepView =>
    simulated.view(simulated.next(-1, 1, ({ input }) => input.type === type));

  it('reports the messages that a step sent and their fate, and which message caused an input', () => {
    const { sent, seq } = find('GO');
    expect(
      sent.map(({ message, fates }) => [message.to, message.about, ...fates.map(({ fate }) => fate)]),
    ).toEqual([
      ['n2', 'greet', 'duplicated', 'delivered', 'delivered'],
      ['n3', 'greet', 'cutOff'],
    ]);
    const heard = find('HEARD');
    expect([heard.node, heard.message, heard.cause?.seq]).toEqual(['n2', sent[0]?.message.id, seq]);
  });

  it('reports what is known of a core, and what a step changed in it', () => {
    expect(find('GO').known).toEqual([
      { name: 'heard', value: 0, changed: false },
      { name: 'name', value: 'n1', changed: false },
    ]);
    expect(find('HEARD').known[0]).toEqual({ name: 'heard', value: 1, changed: true });
  });
});
