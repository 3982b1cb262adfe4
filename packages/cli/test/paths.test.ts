import type { NodePath } from '@cluster/manager/support';
import { expect, it } from 'vitest';
import { matrixText } from '../src/node/commands/paths.ts';

const path = (from: string, peer: string, more: Partial<NodePath> = {}): NodePath => ({
  from,
  peer,
  state: 'up',
  averageMs: 0.4321,
  p99Ms: 1,
  packetLoss: 0,
  bandwidthMbps: 0,
  score: 1,
  work: 'working',
  relay: null,
  relaySavesMs: null,
  heardMsAgo: 100,
  ...more,
});

it('`paths` prints which nodes reach each other, how well, and which do not', () => {
  const text = matrixText({
    nodes: ['n1', 'n2', 'n3'],
    paths: [
      path('n1', 'n2', { averageMs: 31.6, packetLoss: 0.0213 }),
      path('n1', 'n3', { state: 'down', relay: 'n2' }),
      path('n2', 'n1', { state: 'degraded', averageMs: 412, relay: 'n3', relaySavesMs: 380.2 }),
      path('n2', 'n3', { work: 'failing' }),
    ],
    missing: [{ from: 'n1', to: 'n3' }],
    oneWay: [{ from: 'n2', to: 'n3' }],
    silent: ['n3'],
  });
  expect(text).toBe(
    [
      String.raw`from \ to  n1                          n2           n3`,
      'n1         ·                           32 ms 2.1 %  down via n2',
      'n2         412 ms via n3 saves 380 ms  ·            0.43 ms requests failing',
      'n3         -                           -            ·',
      '',
      'disconnected: n1 – n3',
      '',
      'reachable in one direction only: n2 → n3',
      '',
      'no response: n3',
      '',
    ].join('\n'),
  );
});
