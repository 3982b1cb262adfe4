/** The calls of the option `tracing`, and of the OpenTelemetry tracer behind `openTelemetry()`. */
import { KvDatabase } from '@cluster/transactions/testing';
import { INVALID_SPAN_CONTEXT, trace, type Tracer } from '@opentelemetry/api';
import { expect, onTestFinished } from 'vitest';
import { openTelemetry, type Tracing } from '../../src/opentelemetry.ts';
import { fail, hang, Nodes, overridable, tooManyBytes } from './nodes.ts';
import { outcome, resultIgnored, type Row, synchronous } from './table.ts';

const span = { set: () => undefined };
const plain: Tracing = {
  queryText: true,
  current: () => `00-${'1'.repeat(32)}-${'2'.repeat(16)}-01`,
  span: (_of, work) => work(span),
};

/** Writes and messages, which also have a server span, succeed once, and a call that fails keeps its own error. */
async function expectUnaffected(bugs: (nodes: Nodes) => Partial<Tracing>): Promise<Nodes> {
  const nodes: Nodes = new Nodes(['a', 'b'], () => ({
    database: new KvDatabase(),
    tracing: { ...plain, ...bugs(nodes) },
  }));
  await nodes.ready({ coordination: false });
  expect([await nodes.query('a', 'ADD x 1'), await nodes.query('b', 'ADD x 1')]).toEqual([1, 2]);
  expect(await nodes.query('a', 'NONSENSE')).toBe('KV_SYNTAX');
  const message = { kind: 'Custom', topic: 'topic', body: Uint8Array.of(1) } as const;
  let calls = 0;
  nodes.at('b').onMessage('Custom', () => (calls++, message));
  expect(await nodes.world.settle(nodes.a.sendMessage('b', message))).toMatchObject(message);
  expect(calls).toBe(1);
  return nodes;
}

const logged = 'it is logged once, and calls are unaffected';
async function expectLogged(bugs: () => Partial<Tracing>): Promise<void> {
  const { warnings } = await expectUnaffected(bugs);
  expect(warnings.filter((line) => line === 'a: tracing threw')).toHaveLength(1);
}

const unaffected = (bugs: (nodes: Nodes) => Partial<Tracing>, expected = 'calls are unaffected') =>
  outcome(expected, async () => {
    expect((await expectUnaffected(bugs)).log).not.toContain('tracing threw');
  });

/** A tracer that throws in this method, or whose spans do. */
const openTelemetryRow = (method: string): Row => ({
  call: `${method}() of OpenTelemetry`,
  throws: outcome(logged, () => {
    const broken = <T extends object>(value: T): T => overridable(value, () => ({ [method]: fail }) as never);
    const startActiveSpan = (...args: unknown[]): unknown =>
      (args.at(-1) as (span: unknown) => unknown)(broken(trace.wrapSpanContext(INVALID_SPAN_CONTEXT)));
    trace.setGlobalTracerProvider({ getTracer: () => broken({ startActiveSpan } as Tracer) });
    onTestFinished(() => trace.disable());
    return expectLogged(openTelemetry);
  }),
  ...synchronous,
  returnsTooMuch: resultIgnored,
});

export const tracingRows: readonly Row[] = [
  {
    call: 'span()',
    throws: outcome(logged, async () => {
      await expectLogged(() => ({ span: fail }));
      await expectLogged(() => ({ span: (_of, work) => work(span).then(fail) }));
    }),
    hangs: unaffected(
      () => ({ span: (_of, work) => work(span).then(hang, hang) }),
      'once it has started the work, nothing waits for it',
    ),
    returnsLate: unaffected(({ world }) => ({
      span: (_of, work) => work(span).then((result) => world.wait(60_000).then(() => result)),
    })),
    returnsTooMuch: unaffected(
      () => ({ span: (_of, work) => Promise.all([work(span), work(span)]) as never }),
      'work that it starts twice runs once, and its own result is ignored',
    ),
  },
  {
    call: 'current()',
    throws: outcome(logged, () => expectLogged(() => ({ current: fail }))),
    ...synchronous,
    returnsTooMuch: unaffected(() => ({ current: () => '0'.repeat(tooManyBytes) })),
  },
  {
    call: 'set() of a span',
    throws: outcome(logged, () => expectLogged(() => ({ span: (_of, work) => work({ set: fail }) }))),
    ...synchronous,
    returnsTooMuch: resultIgnored,
  },
  ...['startActiveSpan', 'setAttributes', 'setStatus', 'end'].map(openTelemetryRow),
];
