import { ClusterError } from '@cluster/core';
import { failure, rejection, settle } from '@cluster/sim/testing';
import { getEventListeners } from 'node:events';
import { describe, expect, it } from 'vitest';
import type { Attempt, RunOptions } from '../src/index.ts';
import { workbench } from './support/bench.ts';

const nodes = ['a', 'b', 'c', 'd'];
const never = (): Promise<never> => new Promise(() => undefined);

const refused = (nodeId: string): Error =>
  Object.assign(new Error(`${nodeId} is down`), { code: 'ECONNREFUSED' });

function failOn(tried: string[], ...failing: readonly string[]): (attempt: Attempt) => Promise<string> {
  return async ({ nodeId }) => {
    tried.push(nodeId);
    if (failing.includes(nodeId)) throw refused(nodeId);
    return nodeId;
  };
}

describe('run', () => {
  it('returns the result, and records latency and load', async () => {
    const { balancer, clock } = workbench(['a']);
    const result = await balancer.run(({ nodeId, number, reportLoad }) => {
      clock.advance(40);
      reportLoad({ queueDepth: 7 });
      return [nodeId, number];
    });
    expect(result).toEqual(['a', 1]);
    expect(balancer.endpoints()).toMatchObject([
      { inFlight: 0, latencyMs: expect.closeTo(40) as number, queueDepth: 7 },
    ]);
  });

  it.each([
    [undefined, 3],
    [1, 1],
    [10, 4],
  ])('with attempts: %s, tries %i different endpoints and throws the last error', async (attempts, count) => {
    const { balancer } = workbench(nodes);
    const tried: string[] = [];
    const error = await rejection(balancer.run(failOn(tried, ...nodes), { attempts }));
    expect([tried.length, new Set(tried).size]).toEqual([count, count]);
    expect(error).toEqual(refused(tried.at(-1) ?? ''));
    expect(balancer.endpoints().filter(({ errorStreak }) => errorStreak === 1)).toHaveLength(count);
  });

  it('fails 5,000 concurrent requests over from a dead endpoint, and ejects it', async () => {
    const { balancer, state } = workbench(['a', 'b']);
    const results = await Promise.all(Array.from({ length: 5000 }, () => balancer.run(failOn([], 'a'))));
    expect(new Set(results)).toEqual(new Set(['b']));
    expect(state('a')).toBe('ejected');
    expect(balancer.endpoints().map(({ inFlight }) => inFlight)).toEqual([0, 0]);
  });

  it('retries one request in ten while all endpoints fail, and all again after they recover', async () => {
    const { balancer } = workbench(nodes);
    const attemptsOf = async (requests: number, ...failing: readonly string[]): Promise<number> => {
      const tried: string[] = [];
      for (let i = 0; i < requests; i++) await rejection(balancer.run(failOn(tried, ...failing)));
      return tried.length;
    };
    await attemptsOf(100, ...nodes);
    expect(await attemptsOf(1000, ...nodes)).toBeCloseTo(1100, -1);
    await attemptsOf(100);
    expect(await attemptsOf(1, ...nodes)).toBe(3);
  });

  it('retries on an endpoint that was added while the request was in flight', async () => {
    const { balancer } = workbench(['a']);
    const result = balancer.run(failOn([], 'a'));
    balancer.setEndpoints(['b']);
    expect(await result).toBe('b');
  });

  it('does not move a session by a retry', async () => {
    const { balancer } = workbench(nodes);
    const options = { sessionId: 'cart' };
    const home = await balancer.run(failOn([]), options);
    expect(await balancer.run(failOn([], home), options)).not.toBe(home);
    expect(await balancer.run(failOn([]), options)).toBe(home);
  });

  it.each([
    ['that isEndpointError rejects', new Error('no such table'), { isEndpointError: () => false }, 0],
    ['of the caller', failure('BAD_SQL', 'useless', 'caller'), {}, 0],
    ['whose outcome is unknown', failure('OUTCOME_UNKNOWN', 'unsafe'), {}, 1],
  ])('does not retry an error %s', async (_name, error, options, blamed) => {
    const { balancer } = workbench(nodes);
    expect(await rejection(balancer.run(() => Promise.reject(error), options))).toBe(error);
    expect(balancer.totals().queries_routed).toBe(1);
    expect(balancer.endpoints().filter(({ errorStreak }) => errorStreak > 0)).toHaveLength(blamed);
  });

  const wrapped = (cause: unknown): Error => new Error('failed', { cause });
  const reset = Object.assign(new Error('reset'), { code: 'ECONNRESET', syscall: 'read' });
  const system = (code: string, syscall?: string): Error => Object.assign(new Error(code), { code, syscall });
  const cyclic = new Error('cyclic');
  cyclic.cause = cyclic;
  it.each([
    ['a refused connection', wrapped(wrapped(refused('a'))), 3],
    ['a failed lookup', wrapped(system('EAI_AGAIN', 'getaddrinfo')), 3],
    ['a connect timeout', system('ETIMEDOUT', 'connect'), 3],
    ['a connect timeout of fetch', wrapped(system('UND_ERR_CONNECT_TIMEOUT')), 3],
    ['a safe error as a cause', wrapped(failure('BUSY', 'safe')), 3],
    [
      'refusals at all addresses',
      wrapped(new AggregateError([refused('a'), system('ENETUNREACH', 'connect')])),
      3,
    ],
    ['a read timeout', system('ETIMEDOUT', 'read'), 1],
    [
      'a refusal and a reset',
      Object.assign(new AggregateError([refused('a'), reset]), { code: 'ECONNREFUSED' }),
      1,
    ],
    ['an empty AggregateError', new AggregateError([]), 1],
    ['a refused reconnect', Object.assign(failure('MAYBE_DELIVERED', 'unsafe'), { cause: refused('a') }), 1],
    ['an unknown error', new Error('500'), 1],
    ['a cyclic cause', cyclic, 1],
    ['null', null, 1],
  ])('without idempotent, after %s, makes the attempts that are safe', async (_name, error, attempts) => {
    const { balancer } = workbench(nodes);
    await expect(balancer.run(() => Promise.reject(error))).rejects.toBe(error);
    expect(balancer.totals().queries_routed).toBe(attempts);
  });

  it('does not retry after attemptTimeoutMs without idempotent', async () => {
    const { balancer, clock } = workbench(nodes);
    const error = rejection(balancer.run(never, { attemptTimeoutMs: 100 }));
    clock.advance(100);
    expect(await error).toMatchObject({
      code: 'BALANCER_ATTEMPT_TIMEOUT',
      retry: 'unsafe',
      stateChanged: true,
    });
    expect(balancer.totals().queries_routed).toBe(1);
  });

  it('retries an idempotent request whose outcome is unknown, within the same limits', async () => {
    const error = failure('OUTCOME_UNKNOWN', 'unsafe');
    const attemptsOf = async (options: RunOptions, isStreaming = false): Promise<number> => {
      const { balancer } = workbench(nodes);
      const send = ({ streaming }: Attempt): never => {
        if (isStreaming) streaming();
        throw error;
      };
      expect(await rejection(balancer.run(send, options))).toBe(error);
      return balancer.totals().queries_routed;
    };
    expect(await attemptsOf({ idempotent: true })).toBe(3);
    expect(await attemptsOf({ idempotent: true, attempts: 2 })).toBe(2);
    expect(await attemptsOf({ idempotent: true, isEndpointError: () => false })).toBe(1);
    expect(await attemptsOf({ idempotent: true }, true)).toBe(1);
    expect(await attemptsOf({ idempotent: false })).toBe(1);
  });

  it('aborts an attempt that times out, and retries even if it ignores its signal', async () => {
    const { balancer, clock } = workbench(nodes);
    const signals: AbortSignal[] = [];
    const send = ({ number, signal }: Attempt): Promise<string> => {
      signals.push(signal);
      return number === 1 ? never() : Promise.resolve('second');
    };
    const result = balancer.run(send, { attemptTimeoutMs: 100, idempotent: true });
    clock.advance(100);
    expect(await result).toBe('second');
    clock.advance(1000);
    expect(signals.map(({ reason }) => (ClusterError.is(reason) ? reason.code : null))).toEqual([
      'BALANCER_ATTEMPT_TIMEOUT',
      null,
    ]);
  });

  it('ends with its signal, without blaming the endpoint or leaving a listener', async () => {
    const { balancer } = workbench(['a']);
    const controller = new AbortController();
    const { signal } = controller;
    await balancer.run(() => 1, { signal });
    expect(getEventListeners(signal, 'abort')).toEqual([]);
    const pending = rejection(balancer.run(never, { signal }));
    controller.abort('shutdown');
    const error = { name: 'AbortError', code: 'BALANCER_ABORTED', cause: 'shutdown' };
    expect(await pending).toMatchObject({ ...error, stateChanged: true });
    expect(await rejection(balancer.run(never, { signal }))).toMatchObject({ ...error, stateChanged: false });
    expect(balancer.endpoints()).toMatchObject([{ inFlight: 0, errorStreak: 0 }]);
  });

  it('rejects with a typed error if it cannot start', async () => {
    const { balancer } = workbench([]);
    await expect(balancer.run(never)).rejects.toMatchObject({ code: 'BALANCER_NO_ENDPOINT' });
    for (const options of [
      { attempts: 0 },
      { attemptTimeoutMs: -1 },
      { sesionId: 'x' },
      { exclude: 'a' },
      { idempotent: 'no' },
    ])
      await expect(balancer.run(never, options as object)).rejects.toMatchObject({
        code: 'BALANCER_ARGUMENT_INVALID',
      });
    await balancer.stop();
    await expect(balancer.run(never)).rejects.toMatchObject({ code: 'BALANCER_STOPPED' });
  });
});

it('hedge and coalesce end with their signal', async () => {
  const { balancer } = workbench(nodes);
  const controller = new AbortController();
  const { signal } = controller;
  let sent: AbortSignal | undefined;
  const send = (own: AbortSignal): Promise<never> => ((sent = own), never());
  const calls = [
    rejection(balancer.hedge(send, () => null, 'a', undefined, { signal })),
    rejection(balancer.coalesce('key', 'get', never, { signal })),
  ];
  await settle();
  controller.abort();
  expect(await Promise.all(calls)).toMatchObject([
    { code: 'BALANCER_ABORTED' },
    { code: 'BALANCER_ABORTED' },
  ]);
  expect(sent?.aborted).toBe(true);
});
