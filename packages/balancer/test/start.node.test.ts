import { decodeTrace, type Logger, replay } from '@cluster/core';
import { settle } from '@cluster/sim/testing';
import { VirtualClock } from '@cluster/sim';
import { describe, expect, it } from 'vitest';
import { parseBalancerConfig } from '../src/config.ts';
import { BalancerCore } from '../src/core/balancer-core.ts';
import { startBalancer } from '../src/node.ts';

const endpoints = ['a', 'b'];

function recordingLogger(): Logger & { readonly lines: string[] } {
  const lines: string[] = [];
  return { lines, log: (level, message) => void lines.push(`${level} ${message}`) };
}

describe('startBalancer', () => {
  it('redacts session IDs, whose picks replay from a trace with values', async () => {
    await using balancer = await startBalancer({ endpoints, trace: true }, { seed: 1 });
    for (let i = 0; i < 20; i++) balancer.pick({ sessionId: `cookie-${i}` });
    const text = await balancer.dumpTrace();
    expect(text).not.toContain('cookie');
    expect(new Set(text.match(/"newSession":"#\w{12}"/g)).size).toBe(20);
    const whole = await balancer.dumpTrace(undefined, { values: true });
    const make = (): BalancerCore => new BalancerCore(parseBalancerConfig({}), 1);
    const replayed = replay(decodeTrace(whole).records, 'local', 'balancer', make);
    expect(replayed).toMatchObject({ steps: 21, divergence: null });
    expect(whole).toContain('cookie-7');
  });

  it('stops at the end of its scope, and when its signal fires', async () => {
    const controller = new AbortController();
    const { signal } = controller;
    const signalled = await startBalancer({ endpoints, signal });
    const scoped = await startBalancer({ endpoints });
    {
      await using balancer = scoped;
      expect(endpoints).toContain(await balancer.run(({ nodeId }) => nodeId));
    }
    controller.abort();
    expect([scoped.pick(), signalled.pick()]).toEqual([null, null]);
    await signalled.stop();
    await expect(startBalancer({ signal })).rejects.toMatchObject({ code: 'BALANCER_ABORTED' });
  });

  it.each([
    [{ strategy: 'random' }, 'BALANCER_CONFIG_INVALID'],
    [{ trace: 'yes' }, 'BALANCER_CONFIG_INVALID'],
    [{ endpoints: [null] }, 'BALANCER_ENDPOINT_INVALID'],
    [{ endpoints: 'a' }, 'BALANCER_ARGUMENT_INVALID'],
    [['a', 'b'], 'BALANCER_ARGUMENT_INVALID'],
  ])('rejects %j', async (options, code) => {
    await expect(startBalancer(options as object)).rejects.toMatchObject({ code });
  });

  it('records the steps of its machines with `trace`, and serves them with `inspect`', async () => {
    await using balancer = await startBalancer({ endpoints, inspect: true });
    expect(balancer.inspectUrl).toMatch(/^http:\/\/127\.0\.0\.1:/);
    balancer.drain('a');
    await balancer.stop();
    expect(balancer.inspectUrl).toBeNull();
    expect(JSON.stringify(decodeTrace(await balancer.dumpTrace()).records)).toContain(
      '"from":"healthy","to":"draining"',
    );
    await using untraced = await startBalancer();
    await expect(untraced.dumpTrace()).rejects.toMatchObject({ code: 'TRACE_DISABLED' });
  });
});

describe('the log reports', () => {
  const fails = (): never => Promise.reject(new Error('store is down')) as never;

  it('callbacks that reject, and routing continues', async () => {
    const [logger, clock] = [recordingLogger(), new VirtualClock()];
    await using balancer = await startBalancer(
      { endpoints },
      { logger, clock, replicas: { replicasOf: fails } },
    );
    balancer.onEvent(fails);
    balancer.drain('a');
    expect(await balancer.run(({ nodeId }) => nodeId, { key: 'k' })).toBe('b');
    for (let i = 0; i < 200; i++) await balancer.hedge(async () => clock.advance(1), fails);
    const late = balancer.hedge(settle, fails);
    clock.advance(1000);
    await late;
    await settle();
    for (const callback of ['event listener', 'replica map', 'hedge callback'])
      expect(logger.lines).toContain(`error ${callback} threw`);
  });

  it('dropped routes, reports and sessions, each once', async () => {
    const [logger, clock] = [recordingLogger(), new VirtualClock()];
    const options = { endpoints, routesMax: 10, affinity: { sessionsMax: 5 } };
    await using balancer = await startBalancer(options, { logger, clock });
    for (let i = 0; i < 100; i++) {
      balancer.pick({ sessionId: `s${i}` });
      balancer.report('removed', { queueDepth: 1 });
      if (i > 50) balancer.report('a', { queueDepth: -1 });
    }
    clock.advance(30_000);
    expect(logger.lines).toEqual(
      ['affinity.sessionsMax', 'routesMax', 'invalid values', 'routeTtlMs'].map((text): unknown =>
        expect.stringContaining(text),
      ),
    );
  });

  it('nothing, and breaks nothing, if the logger throws', async () => {
    const logger = { log: fails };
    await using balancer = await startBalancer({ endpoints: ['a'] }, { logger });
    balancer.report('a', { queueDepth: -1 });
    expect(await balancer.run(({ nodeId }) => nodeId)).toBe('a');
  });
});
