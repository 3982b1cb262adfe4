/** What adaptive learns of statements, and when it chooses by that. */
import { ListRecorder, Prng, replay, Tracer, unpackPlain } from '@cluster/core';
import { plainEqual } from '@cluster/core/support';
import { describe, expect, it, onTestFinished, vi } from 'vitest';
import { parseBalancerConfig } from '../src/config.ts';
import { explanationLine } from '../src/core/explanation.ts';
import type { LoadReport } from '../src/index.ts';
import { BalancerCore } from '../src/core/balancer-core.ts';
import { StatementCosts } from '../src/core/statement-costs.ts';
import { Learning } from '../src/core/learning.ts';
import { workbench } from './support/bench.ts';

const nodes = ['n1', 'n2', 'n3'];
const [light, heavy, other] = [
  'SELECT * FROM a WHERE id = ?',
  'SELECT count(*) FROM b',
  'SELECT count(*) FROM c',
] as const;
/** The only node with the index for it. */
const indexAt: Readonly<Record<string, string>> = { [heavy]: 'n3', [other]: 'n1' };
const costMs = (text: string, nodeId: string): number =>
  text === light ? 1 : nodeId === indexAt[text] ? 50 : 200;
const idle = (): LoadReport => ({ queueDepth: 0, inFlight: 0, utilization: 0.5 });

/** Sends queries sequentially, half of them light. @returns the share of the heavy ones that went to the node with the index. */
function ask(
  { balancer, clock }: Pick<ReturnType<typeof workbench>, 'balancer' | 'clock'>,
  count: number,
  load: () => LoadReport = idle,
): number {
  let found = 0;
  for (let i = 0; i < count; i++) {
    const text = i % 2 === 0 ? light : i % 4 === 1 ? heavy : other;
    const route = balancer.pick({ statement: text });
    const nodeId = route?.nodeId ?? '';
    route?.done({ ok: true, latencyMs: costMs(text, nodeId), load: load() });
    if (nodeId === indexAt[text]) found++;
    clock.advance(10);
  }
  return found / (count / 2);
}

const explained = ({ balancer }: ReturnType<typeof workbench>, statement: string = heavy): string => {
  const explanation = balancer.explain({ statement });
  return explanation === null ? 'nowhere' : explanationLine(explanation);
};

describe('adaptive, given each SQL statement', () => {
  it('sends heavy statements to the node that has the index, once the A/B test has shown a gain', () => {
    const bench = workbench(nodes);
    expect(ask(bench, 400)).toBeLessThan(0.6);
    expect(explained(bench)).toMatch(/ms spreading \(not decisive yet: chosen by adaptive\)$/);
    ask(bench, 4000);
    expect(ask(bench, 400)).toBeGreaterThan(0.8);
    expect(explained(bench)).toMatch(/^n3: 0 ms wait, \d+ ms run, [\d.]+ ms spreading$/);
    const { nodes: terms = [] } = bench.balancer.explain({ statement: heavy }) ?? {};
    const [slow, , quick] = terms.map(({ runMs }) => runMs);
    expect(Number(slow) / Number(quick)).toBeGreaterThan(2);
  });

  it('does not learn with `learning: false`, or while reports are invalid', () => {
    const prng = Prng.fromSeed(5);
    const nonsense = (): LoadReport => ({
      queueDepth: prng.below(2) * prng.below(100_000),
      inFlight: prng.below(100_000),
    });
    const [off, fooled] = [workbench(nodes, { learning: false }), workbench(nodes)];
    expect(ask(off, 5000)).toBeLessThan(0.6);
    expect(explained(off)).toMatch(/^n\d: chosen by adaptive$/);
    // In the shadow phase, no pick is assigned to an arm of the A/B test.
    const side = vi.spyOn(Learning.prototype, 'assign');
    onTestFinished(() => side.mockRestore());
    const hasTrialBegun = (): boolean => side.mock.results.some(({ value }) => value !== 0);
    ask(fooled, 5000, nonsense);
    expect(explained(fooled)).toContain('not decisive yet');
    expect(hasTrialBegun()).toBe(false);
    ask(workbench(nodes), 1000);
    expect(hasTrialBegun()).toBe(true);
  });

  it.each([
    [true, 0],
    [false, 1],
  ])(
    'a node that gets only heavy statements is not slow; with learning %s, %i are ejected',
    (learning, ejected) => {
      const { balancer, clock, events } = workbench(nodes, { learning });
      for (let i = 0; i < 1200; i++) {
        const isHeavy = i % 3 === 0;
        const route = balancer.pick({
          statement: isHeavy ? heavy : light,
          candidates: [isHeavy ? 'n3' : i % 3 === 1 ? 'n1' : 'n2'],
        });
        route?.done({ ok: true, latencyMs: isHeavy ? 200 : 1, load: idle() });
        clock.advance(10);
      }
      expect(events.filter(({ type }) => type === 'Ejected')).toHaveLength(ejected);
    },
  );

  it('reports why there was no choice', () => {
    const bench = workbench(nodes);
    expect(explained(bench, 'SELECT 1')).toMatch(/^n\d: chosen by adaptive$/);
    bench.balancer.pick({ sessionId: 's', candidates: ['n2'] })?.done({ ok: true });
    const explanation = bench.balancer.explain({ sessionId: 's' });
    expect(explanation && explanationLine(explanation)).toBe('n2: the only eligible endpoint');
    const only = bench.balancer.explain({ statement: heavy, candidates: ['n1'] });
    expect(only && explanationLine(only)).toBe('n1: the only eligible endpoint');
    for (const nodeId of nodes) bench.balancer.drain(nodeId);
    expect(explained(bench)).toBe('nowhere');
  });

  it('replays from a checkpoint to the same state', () => {
    const recorder = new ListRecorder();
    const tracer = new Tracer({ sink: recorder, checkpointEvery: 600 });
    const bench = workbench(nodes, {}, { tracer });
    ask(bench, 900);
    const states = recorder.records.flatMap(({ kind }, at) => {
      if (kind !== 'checkpoint') return [];
      const make = () => new BalancerCore(parseBalancerConfig({}), 7);
      const { core, divergence } = replay(recorder.records.slice(at), 'local', 'balancer', make);
      expect(divergence).toBeNull();
      return [unpackPlain(core.checkpoint())];
    });
    expect(states.length).toBeGreaterThan(2);
    for (const state of states) expect(plainEqual(state, states[0])).toBe(true);
  });
});

it('a statement in use is not evicted, however many others there are', () => {
  const costs = new StatementCosts();
  const number = costs.numberOf(heavy);
  const seen = { others: 0, heavy: new Set<number>() };
  for (let i = 0; i < 5000; i++) {
    seen.others = Math.max(seen.others, costs.numberOf(`SELECT ${i}`));
    if (i % 100 === 0) seen.heavy.add(costs.numberOf(heavy));
  }
  expect(seen).toEqual({ others: 1000, heavy: new Set([number]) });
  expect(costs.numberOf('x'.repeat(10_000))).toBe(0);
});
