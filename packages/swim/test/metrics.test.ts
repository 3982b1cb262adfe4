/** A member's metrics: the README lists all of them, and they track what happens. */
import { readFileSync } from 'node:fs';
import { MetricsRegistry } from '@cluster/core';
import { describe, expect, it } from 'vitest';
import type { PeerState } from '../src/core/messages.ts';
import { swimMetrics } from '../src/metrics.ts';
import { quorumMetrics } from '../src/quorum/quorum-metrics.ts';
import { Pool } from './pool.ts';

const readme = readFileSync(new URL('../README.md', import.meta.url), 'utf8');
const section = readme.split(/^## /m).find((part) => part.startsWith('Metrics')) ?? '';

describe('the metrics', () => {
  it('match the README exactly, labels included', () => {
    const registry = new MetricsRegistry();
    const metrics = swimMetrics(registry);
    metrics.rejected('packets', 'key');
    metrics.rejected('streams', 'key');
    metrics.countEvent('Joined');
    quorumMetrics(registry).report('QuorumLost', 1);
    const told = new Set(
      [...registry.prometheus().matchAll(/^# TYPE cluster_(\w+?)(_total)? (\w+)$/gm)].map(
        (match) => match[1],
      ),
    );
    const documented = [...section.matchAll(/^\| ([^|]+)\|/gm)]
      .flatMap(([, cell]) => [...(cell as string).matchAll(/`(\w+)(?:\{\w+\})?`/g)])
      .map((match) => match[1]);
    expect(new Set(documented)).toEqual(told);
    expect(documented).toHaveLength(told.size);
    for (const [, name, label] of section.matchAll(/^\|.*?`(\w+)\{(\w+)\}`/gm))
      expect(registry.prometheus()).toMatch(new RegExp(`cluster_${name}(_total)?\\{${label}=`));
  });

  it('track the pool, the queues and protocol health', () => {
    const pool = new Pool(0, 1);
    const names = ['a', 'b', 'c'];
    for (const name of names) pool.spawn(name);
    pool.world.runFor(50);
    for (const name of ['b', 'c']) pool.join(name, 'a');
    pool.world.runFor(3000);
    const value = (name: string, labels = {}): number => pool.metrics.get('a')?.value(name, labels) ?? -1;
    const members = (state: PeerState): number => value('members', { state });
    expect([members('alive'), members('dead')]).toEqual([3, 0]);
    expect(value('member_events', { type: 'Joined' })).toBe(3);
    expect(value('incarnation')).toBe(1);
    expect(value('push_pull_bytes')).toBeGreaterThan(50);
    expect(value('gossip_packet_bytes')).toBeGreaterThan(20);
    expect(value('gossip_packet_bytes')).toBeLessThan(1400);
    expect(value('refutation_count')).toBe(0);
    pool.engine('a').sendEvent('x', new Uint8Array(1));
    pool.engine('a').setTags({ t: '1' });
    // Until the next packet, which updates the depth gauges.
    const depths = (): number[] =>
      ['event', 'claim'].map((queue) => value('broadcast_queue_depth', { queue }));
    expect(pool.world.runWhileNot(() => depths().every((depth) => depth === 1), 1000)).toBe(true);
    pool.world.runFor(5000);
    expect(depths()).toEqual([0, 0]);
    expect(value('incarnation')).toBe(2);
    // While partitioned, a sees the other members fail, and knows that it may be the unhealthy one.
    pool.world.partition([['a'], ['b', 'c']]);
    pool.world.runFor(3000);
    expect(value('local_health_score')).toBeGreaterThan(0);
    expect(value('ping_failures')).toBeGreaterThan(0);
    pool.world.runFor(20_000);
    expect(members('dead')).toBe(2);
    expect(value('member_events', { type: 'Dead' })).toBe(2);
    pool.world.heal();
    expect(pool.world.runWhileNot(() => pool.converged(names), 90_000)).toBe(true);
    expect(value('refutation_count')).toBeGreaterThan(0);
    // Three came, two died and came back.
    expect(value('topology_changes')).toBe(7);
    expect(value('ack_count')).toBeGreaterThan(0);
    expect(value('ack_count') + value('failed_ping_count')).toBeLessThanOrEqual(value('ping_count'));
    expect(value('suspect_count')).toBeGreaterThanOrEqual(2);
    for (const [name, other] of [
      ['failed_ping_count', 'ping_failures'],
      ['suspect_count', 'suspicion_count'],
      ['gossip_messages_sent', 'messages_sent'],
      ['gossip_messages_received', 'messages_received'],
    ] as const)
      expect([name, value(name)]).toEqual([name, value(other)]);
  });
});
