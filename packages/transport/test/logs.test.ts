import { describe, expect, it } from 'vitest';
import { MetricsRegistry } from '@cluster/core';
import { EventLog } from '../src/logs.ts';
import { TransportMetrics } from '../src/metrics.ts';
import { EngineWorld, number } from './engine-world.ts';

function setUp() {
  const lines: string[] = [];
  const metrics = new MetricsRegistry();
  const log = new EventLog({ nowMs: () => 0 }, new TransportMetrics(metrics), {
    log: (level, message, fields) =>
      void lines.push(
        `${level} ${message}: ${String(fields?.['peer'])} ${String(fields?.['code'] ?? fields?.['failures'])}`,
      ),
  });
  const fail = (peer: string, code: string): void => log.dialFailed(peer, { code, reason: 'r' });
  return { lines, metrics, log, fail };
}

describe('failed dials', () => {
  it('are logged when they begin, when the reason changes and when they end; all are counted', () => {
    const { lines, metrics, log, fail } = setUp();
    for (let i = 0; i < 100; i++) fail('b', 'NET_REFUSED');
    fail('c', 'NET_REFUSED');
    for (let i = 0; i < 10; i++) fail('b', 'NET_TIMEOUT');
    log.peerReached('b');
    log.peerReached('b');
    fail('b', 'NET_REFUSED');
    expect(lines).toEqual([
      'warn cannot connect to peer: b NET_REFUSED',
      'warn cannot connect to peer: c NET_REFUSED',
      'warn cannot connect to peer: b NET_TIMEOUT',
      'info peer is reachable again: b 110',
      'warn cannot connect to peer: b NET_REFUSED',
    ]);
    const counted = /^[a-z_]*dials_failed\w*\{[^}]*\} (\d+)/gm;
    const sum = [...metrics.prometheus().matchAll(counted)].reduce((total, [, n]) => total + Number(n), 0);
    expect(sum).toBe(112);
  });

  it('are tracked for a bounded number of peers', () => {
    const { lines, fail } = setUp();
    for (let i = 0; i <= 1024; i++) fail(`p${i}`, 'NET_REFUSED');
    lines.length = 0;
    fail('p1024', 'NET_REFUSED');
    fail('p0', 'NET_REFUSED');
    expect(lines).toEqual(['warn cannot connect to peer: p0 NET_REFUSED']);
  });

  it('to a dead peer log one line, and one more when it is back', () => {
    const world = new EngineWorld(1);
    const a = world.boot('a');
    world.portOf('b');
    const send = (): void => void a.engine.call('b', 64, number(1), {}, () => undefined);
    for (let i = 0; i < 10; i++) {
      send();
      world.run(5000);
    }
    expect(a.logged.map(({ message }) => message)).toEqual(['cannot connect to peer']);
    world.boot('b');
    send();
    world.run(60_000);
    expect(a.logged.map(({ message }) => message)).toEqual([
      'cannot connect to peer',
      'peer is reachable again',
    ]);
  });
});
