/** Gray failures: a node that responds to probes but fails calls. */
import { Prng } from '@cluster/core';
import { describe, expect, it } from 'vitest';
import { Nodes } from './nodes.ts';

const names = ['n1', 'n2', 'n3', 'n4', 'n5'];

/** The outcome of a call at a given time: its latency, a failure, or no response. */
type Fate = (from: string, to: string, prng: Prng) => { readonly ms: number; readonly ok: boolean } | null;

/** Each node calls the other nodes round-robin, `perSecond` calls in total. */
function traffic(nodes: Nodes, seed: number, perSecond: number, fate: () => Fate): void {
  const prng = Prng.fromSeed(seed, 'calls');
  for (const from of names) {
    const call = (): void => {
      const others = names.filter((name) => name !== from);
      const to = others[Math.floor(prng.float() * others.length)] as string;
      const end = nodes.monitor(from).beginCall(to);
      const outcome = fate()(from, to, prng);
      if (outcome !== null) nodes.clock.setTimer(outcome.ms, () => end(outcome.ok));
      nodes.clock.setTimer((2000 / perSecond) * prng.float(), call);
    };
    call();
  }
}

const well: Fate = (_from, _to, prng) => ({ ms: 1 + 20 * prng.float(), ok: prng.float() > 0.01 });

describe('a node that responds to probes but fails requests', () => {
  const failing: Fate = (from, to, prng) =>
    to === 'n3' && prng.float() < 0.8 ? { ms: 1, ok: false } : well(from, to, prng);
  const hanging: Fate = (from, to, prng) => (to === 'n3' ? null : well(from, to, prng));

  it.each([
    ['by errors', failing],
    ['by silence', hanging],
  ])('is marked %s within 7 s by all other nodes, and retried later', (_how, gray) => {
    for (let seed = 0; seed < 2; seed++) {
      const nodes = new Nodes(names);
      let fate = well;
      traffic(nodes, seed, 20, () => fate);
      nodes.clock.advance(20_000 + 137 * seed);
      const sinceMs = nodes.clock.nowMs();
      fate = gray;
      nodes.clock.advance(7000);
      const found = nodes.events.filter(({ type }) => type === 'Failing');
      expect(found.map(({ by, peer }) => `${by} ${peer}`).toSorted()).toEqual(
        ['n1', 'n2', 'n4', 'n5'].map((name) => `${name} n3`),
      );
      expect(Math.min(...found.map(({ atMs }) => atMs))).toBeGreaterThan(sinceMs);
      expect(nodes.monitor('n1').quality('n3')).toMatchObject({ state: 'up', work: 'failing' });
      expect(nodes.monitor('n1').quality('n3')?.score).toBeLessThan(0.5);
      fate = well;
      nodes.clock.advance(35_000);
      expect(nodes.monitor('n1').quality('n3')).toMatchObject({ work: 'working' });
      expect(nodes.monitor('n1').quality('n3')?.score).toBeGreaterThan(0.95);
      nodes.stop();
    }
  });

  it('is not blamed on the report of a single observer, whose own path may be faulty', () => {
    const nodes = new Nodes(names);
    traffic(
      nodes,
      1,
      20,
      () => (from, to, prng) => (from === 'n1' && to === 'n3' ? { ms: 1, ok: false } : well(from, to, prng)),
    );
    nodes.clock.advance(60_000);
    expect(nodes.events.filter(({ type }) => type === 'Failing')).toEqual([]);
    expect(nodes.monitor('n1').quality('n3')?.work).toBe('doubted');
    expect(nodes.monitor('n2').quality('n3')?.work).toBe('doubted');
    nodes.stop();
  });
});

describe('an hour of noise', () => {
  it('causes no false positives: single errors, slow responses, and bad minutes on all nodes', () => {
    const nodes = new Nodes(names);
    const noise: Fate = (_from, _to, prng) => {
      const isBadMinute = Math.floor(nodes.clock.nowMs() / 60_000) % 10 === 7;
      const ms = prng.float() < 0.02 ? 3000 * prng.float() : 20 * prng.float();
      return { ms, ok: prng.float() > (isBadMinute ? 0.3 : 0.03) };
    };
    traffic(nodes, 7, 6, () => noise);
    nodes.clock.advance(3_600_000);
    expect(nodes.events.filter(({ type }) => type === 'Failing')).toEqual([]);
    expect(nodes.monitor('n1').quality('n2')?.calls?.count).toBeGreaterThan(30);
    nodes.stop();
  });
});
