import {
  type Clock,
  decodeTrace,
  Driver,
  encodeTrace,
  ListRecorder,
  type ProtocolCore,
  Tracer,
  type TraceRecord,
  type TraceStep,
} from '@cluster/core';
import { VirtualClock } from '@cluster/sim';
import { expect, test } from 'vitest';
import { mergeTraces } from '../src/merge.ts';
import { Moment } from '../src/node/stepper/moment.ts';

const merge = (traces: readonly (readonly TraceRecord[])[]): readonly TraceRecord[] =>
  mergeTraces(traces.map((records) => decodeTrace(encodeTrace(records))));

type Input = { readonly type: 'ASK' | 'MESSAGE'; readonly from?: string; readonly message?: unknown };
type Effect = { readonly type: 'send'; readonly to: string; readonly message: unknown };

const header = (note: string): TraceRecord => ({
  kind: 'header',
  format: 'cluster-trace',
  version: 2,
  versions: {},
  config: {},
  note,
});

/** Two processes with their own clocks and sequence numbers, whose wall clocks differ by `skewMs`: `a` sends requests, `b` responds. */
function liveTraces(skewMs = 3, delayMs = 5): TraceRecord[][] {
  const time = new VirtualClock();
  const drivers = new Map<string, Driver<Input, Effect>>();
  const traces = ['a', 'b'].map((node, i) => {
    const recorder = new ListRecorder();
    const core: ProtocolCore<Input, Effect> = {
      handle: ({ type, ...rest }, _nowMs, out) => {
        if (type === 'ASK') out.emit({ type: 'send', to: 'b', message: 'how are you' });
        if (type === 'MESSAGE' && node === 'b') out.emit({ type: 'send', to: 'a', message: { well: rest } });
      },
      checkpoint: () => new Uint8Array(0),
      restore: () => undefined,
    };
    const clock: Clock = {
      nowMs: () => time.nowMs() + 1000 * i,
      setTimer: (delayMs, fire) => time.setTimer(delayMs, fire),
    };
    const sharedMs = (): number => 1_700_000_000_000 + time.nowMs() + skewMs * i;
    const execute = ({ to, message }: Effect): void =>
      // Another process knows nothing of the step that sent it.
      void time.setTimer(delayMs, () => drivers.get(to)?.dispatch({ type: 'MESSAGE', from: node, message }));
    const tracer = new Tracer({ sink: recorder, sharedMs });
    const onBug = (): void => undefined;
    drivers.set(node, new Driver<Input, Effect>({ node, name: 'talk', core, clock, execute, onBug, tracer }));
    return { node, recorder };
  });
  for (let i = 0; i < 3; i++) {
    drivers.get('a')?.dispatch({ type: 'ASK' });
    time.advance(20);
  }
  return traces.map(({ node, recorder }) => [header(node), ...recorder.records]);
}

const stepsOf = (records: readonly TraceRecord[]): TraceStep[] =>
  records.filter((one): one is TraceStep => one.kind === 'step');

test.each([
  ['with a small clock skew', 3, 5],
  ['within one millisecond', 0, 0],
  ['with a receiver whose clock is behind', -2, 1],
])('merged traces link each message to its sender, %s', (_, skewMs, delayMs) => {
  const joined = merge(liveTraces(skewMs, delayMs));
  const steps = stepsOf(decodeTrace(encodeTrace(joined)).records);
  const shown = steps.map(({ seq, node, input, cause }) => `${seq} ${node} ${input.type} ${cause ?? '-'}`);
  expect(shown).toEqual(
    [0, 3, 6].flatMap((n) => [
      `${n + 1} a ASK -`,
      `${n + 2} b MESSAGE ${n + 1}`,
      `${n + 3} a MESSAGE ${n + 2}`,
    ]),
  );
});

test('rejects a trace without wall-clock times, and says why', () => {
  const [a = [], b = []] = liveTraces();
  const old = b.map((record): TraceRecord => {
    if (record.kind !== 'step') return record;
    const { at, ...rest } = record;
    expect(at).toBeGreaterThan(0);
    return rest;
  });
  expect(() => merge([a, old])).toThrow(expect.objectContaining({ code: 'TRACE_NOT_LIVE' }));
});

test('a later trace does not overtake two nodes that seem to wait for each other', () => {
  const echo = (node: string, peer: string, at: number): TraceRecord[] => {
    const input: Input = { type: 'MESSAGE', from: peer, message: 'ping' };
    const effects: Effect[] = [{ type: 'send', to: peer, message: 'ping' }];
    return [
      header(node),
      { kind: 'step', seq: 1, t: 0, at, node, core: 'talk', cause: null, machines: [], input, effects },
    ];
  };
  const merged = merge([echo('a', 'b', 1000), echo('b', 'a', 1001), echo('c', 'd', 60_000)]);
  expect(merged.slice(1)).toMatchObject([{ node: 'a' }, { node: 'b' }, { node: 'c' }]);
});

test('the machines of a process end when the next process of its node begins', () => {
  const traceOf = (
    at: number,
    node: string,
    ...machines: (readonly [core: string, id: string])[]
  ): TraceRecord[] => [
    header(node),
    ...machines.map(([core, machine], index): TraceStep => {
      const started = {
        machine,
        instance: machine,
        event: {},
        from: '',
        to: 'up',
        taken: [],
        context: {},
        actions: [],
      };
      const place = { seq: index + 1, t: index, at: at + index, node, core, cause: null };
      return { kind: 'step', ...place, input: { type: 'START' }, machines: [started], effects: [] };
    }),
  ];
  const moment = new Moment();
  for (const record of merge([
    traceOf(1000, 'a', ['health', 'health.work'], ['life', 'life']),
    traceOf(1000, 'b', ['health', 'health.work']),
    traceOf(2000, 'b', ['swim', 'swim.agent']),
    traceOf(2000, 'a', ['health', 'health.passiveCheck'], ['nodeLease', 'leases.nodeLease']),
  ]))
    if (record.kind !== 'header') moment.apply(record);
  const machinesOf = (node: string): string[] =>
    [...moment.machinesOf(node)].map(([, { machine }]) => machine);
  expect(machinesOf('a')).toEqual(['health.passiveCheck', 'leases.nodeLease']);
  expect(machinesOf('b')).toEqual(['health.work', 'swim.agent']);
});
