/** Paths over a relay. */
import { describe, expect, it } from 'vitest';
import { Nodes } from './nodes.ts';

const names = ['n1', 'n2', 'n3', 'n4', 'n5'];
const config = { routesIntervalMs: 60_000 };

const routes = (nodes: Nodes): string[] =>
  nodes.events
    .filter(({ type }) => type === 'Relayed' || type === 'Direct')
    .map(({ type, by, peer, relay }) => [by, type, peer, ...(relay === undefined ? [] : [relay])].join(' '));

describe('a route', () => {
  it('is direct while the direct path is about as good as any', () => {
    const nodes = new Nodes(names, config);
    nodes.setLink('n1', 'n2', 2.2);
    nodes.clock.advance(400_000);
    expect(routes(nodes)).toEqual([]);
    expect(nodes.monitor('n1').quality('n2')?.relay).toBeNull();
    nodes.stop();
  });

  it('switches to the best relay as soon as the direct path is down, and back when it recovers', () => {
    const nodes = new Nodes(names, config);
    nodes.setLink('n1', 'n3', 9);
    nodes.setLink('n1', 'n4', 9);
    nodes.setLink('n1', 'n5', 3);
    nodes.clock.advance(10_000);
    nodes.setLink('n1', 'n2', Infinity);
    nodes.monitor('n1').probeNow('n2');
    expect(nodes.monitor('n1').relayFor('n2')).toBe('n5');
    // Three probes of a second each, and pauses of one.
    nodes.clock.advance(5600);
    expect(routes(nodes)).toContain('n1 Relayed n2 n5');
    expect(nodes.monitor('n1').quality('n2')).toMatchObject({
      state: 'down',
      relay: 'n5',
      relaySavesMs: null,
    });
    nodes.clock.advance(60_000);
    nodes.setLink('n1', 'n2', 1);
    nodes.clock.advance(11_000);
    expect(routes(nodes)).toContain('n1 Direct n2');
    expect(nodes.monitor('n1').quality('n2')).toMatchObject({ state: 'degraded', relay: null });
    expect(nodes.metrics.get('n1')?.value('route_optimizations', { peer: 'n2' })).toBe(2);
    nodes.stop();
  });

  it('fails over to another relay when its relay dies, and has none when no relay is left', () => {
    const nodes = new Nodes(names.slice(0, 4), config);
    nodes.setLink('n1', 'n4', 5);
    nodes.clock.advance(10_000);
    nodes.setLink('n1', 'n2', Infinity);
    nodes.clock.advance(15_000);
    expect(nodes.monitor('n1').quality('n2')?.relay).toBe('n3');
    nodes.setLink('n3', 'n2', Infinity);
    nodes.clock.advance(15_000);
    expect(nodes.monitor('n1').quality('n2')?.relay).toBe('n4');
    nodes.setLink('n4', 'n2', Infinity);
    nodes.clock.advance(15_000);
    expect(nodes.monitor('n1').quality('n2')?.relay).toBeNull();
    nodes.stop();
  });

  it('switches to a much better relay after three evaluations, if it is in use', () => {
    const nodes = new Nodes(names, config);
    nodes.setLink('n1', 'n2', 100);
    nodes.clock.advance(400_000);
    expect(routes(nodes)).toEqual([]);
    const call = (): void => {
      nodes.monitor('n1').beginCall('n2')(true);
      nodes.clock.setTimer(20_000, call);
    };
    call();
    nodes.clock.advance(160_000);
    expect(routes(nodes)).toEqual([]);
    nodes.clock.advance(90_000);
    const relayed = nodes.events.find(({ type, by }) => type === 'Relayed' && by === 'n1');
    expect(relayed?.savesMs).toBeCloseTo(98, 0);
    const relay = { relay: relayed?.relay, relaySavesMs: expect.closeTo(98, 0) };
    expect(nodes.monitor('n1').quality('n2')).toMatchObject({ state: 'up', ...relay });
    // It must show no benefit equally often before it is dropped.
    nodes.setLink('n1', 'n2', 1);
    nodes.clock.advance(100_000);
    expect(nodes.monitor('n1').quality('n2')?.relay).not.toBeNull();
    nodes.clock.advance(600_000);
    expect(nodes.monitor('n1').quality('n2')?.relay).toBeNull();
    nodes.stop();
  });
});
