import type { NodeStatus, ShardStatus } from '@cluster/manager';
import type { NodeActivity } from '@cluster/manager/support';
import { expect, it } from 'vitest';
import { hostSizesLine, hotLine, shardTable } from '../src/node/shard-text.ts';
import { statusText } from '../src/node/commands/operate.ts';

const snapshot = { type: 'snapshot', database: 'main', to: 'd', bytes: 0, totalBytes: 2e9 } as const;

it.each<[NodeActivity, string]>([
  [{ ...snapshot, phase: 'preparing', totalBytes: 0 }, 'd: waiting while a prepares a snapshot of main'],
  [
    { ...snapshot, phase: 'transferring', bytes: 5e8 },
    'd: receiving a snapshot of main from a: 500.0 of 2000.0 MB (25%)',
  ],
  [{ ...snapshot, phase: 'installing', bytes: 2e9 }, 'd: installing a snapshot of main (2000.0 MB)'],
  [
    { type: 'applying', database: 'main', index: 7, elapsedMs: 41_800 },
    'a: applying entry 7 of main for 42 s',
  ],
])('`status` shows long-running work below the table: %o', (activity, text) => {
  const node = {
    id: 'a',
    addr: '',
    state: 'Left',
    votes: false,
    health: null,
    activities: [activity],
  } as const;
  expect(
    statusText({ nodeId: 'a', leaderId: 'a', nodes: [node] })
      .split('\n')
      .slice(-2),
  ).toEqual([text, '']);
});

it('`status` lists the nodes of each SQLite version', () => {
  const node = { addr: '', state: 'Left', votes: false, health: null } as const;
  const nodes = [
    { ...node, id: 'a', engine: 'SQLite 3.53.4' },
    { ...node, id: 'b', engine: 'SQLite 3.53.0' },
    { ...node, id: 'c', engine: 'SQLite 3.53.4' },
    { ...node, id: 'gateway' },
  ];
  expect(statusText({ nodeId: 'a', leaderId: 'a', nodes })).toMatch(
    /\nSQLite 3\.53\.4 runs on a, c\nSQLite 3\.53\.0 runs on b\n$/,
  );
});

it.each([
  [-1, 'EXPIRED'],
  [3600, '<1 day'],
  [90_000, '1 day'],
  [3650 * 86_400, '3650 days'],
  [2_912_078 * 86_400, 'no expiry'],
])('`status` shows a spare whose certificate has %d s left with "%s"', (certificateExpiresSeconds, text) => {
  const indexes = { term: 0, commitIndex: 0, appliedIndex: 0 };
  const health = { ...indexes, ready: true, reasons: [], role: 'none' as const, certificateExpiresSeconds };
  const node = { id: 'd', addr: 'd:1', state: 'Alive', votes: false, isSpare: true, health } as const;
  const [, , row] = statusText({ nodeId: 'a', leaderId: 'a', nodes: [node] }).split('\n');
  expect(row?.split(/ {2,}/)).toEqual(['d', 'alive', 'spare', 'yes', '0', text, 'd:1']);
});

it('`status` names a slow resource, and still shows its node as ready', () => {
  const health = {
    ready: true,
    reasons: [],
    role: 'follower' as const,
    term: 1,
    commitIndex: 1,
    appliedIndex: 1,
    certificateExpiresSeconds: null,
  };
  const slow = [
    { resource: 'disk', latencyMs: 700, durationMs: 12_300, detail: 'slow disk: 700 ms' },
  ] as const;
  const nodes = [{ id: 'a', addr: '', state: 'Alive', votes: true, health, slow }] as const;
  expect(statusText({ nodeId: 'a', leaderId: null, nodes })).toMatch(
    / yes .*\na: slow disk: 700 ms \(for the last 12 s\)\n$/,
  );
});

it('`shards` shows the call rates, and names a hot shard', () => {
  const shard = { hosts: [], leaderId: 'a', sizeBytes: null, failureMargin: 1 };
  const shards = [
    { ...shard, group: 3, name: 's3', calls: { reads: 2.5, writes: 7.5, isHot: false } },
    { ...shard, group: 4, name: 's4', calls: { reads: 190, writes: 0, isHot: true } },
  ];
  expect(shardTable(shards)).toMatch(/reads\/s +writes\/s[^]* 2\.5 +7\.5[^]* 190 +0\b/);
  expect(hotLine(shards)).toBe('s4: hot, with 95% of all calls\n');
});

it("`shards` sums each host's bytes", () => {
  const shard = (sizeBytes: number | null, ...ids: readonly string[]): ShardStatus => ({
    group: 3,
    name: 's',
    leaderId: 'a',
    failureMargin: 1,
    sizeBytes,
    hosts: ids.map((id) => ({ id, state: 'voting' })),
  });
  expect(hostSizesLine([shard(4e6, 'b', 'c'), shard(1.5e6, 'a', 'b'), shard(null, 'c')])).toBe(
    'size by host: a 1.5 MB, b 5.5 MB, c at least 4.0 MB\n',
  );
});

it('summarises 256 shards in three lines', () => {
  const shards = Array.from({ length: 256 }, (_, at): ShardStatus => ({
    group: 3 + at,
    name: `s${at}`,
    hosts: [
      { id: 'a', state: at < 8 ? 'catchingUp' : 'voting' },
      { id: 'd', state: 'learner' },
    ],
    leaderId: at === 0 ? null : at < 100 ? 'b' : 'a',
    sizeBytes: 500_000,
    failureMargin: 0,
  }));
  expect(statusText({ nodeId: 'a', leaderId: 'a', nodes: [], shards }).split('\n').slice(2, -1)).toEqual([
    '256 shards, 128.0 MB: a leads 156, b leads 99',
    '1 shard without a leader: s0. For details: cluster shards',
    '8 shards with an unavailable replica: s0, s1, s2, s3, s4 and 3 more. For details: cluster shards',
  ]);
});

it('`status` prints a warning of many nodes once, and the slowest shards of a node', () => {
  const node = {
    addr: '',
    state: 'Left',
    votes: false,
    health: null,
    warnings: ['members: f is Dead'],
  } as const;
  const slow = [1, 2, 3, 4, 5].map(
    (n) => ({ resource: 'apply', latencyMs: n, durationMs: 9000, detail: `s${n}` }) as const,
  );
  const nodes = [{ ...node, id: 'a', slow }, ...['b', 'c', 'd', 'e'].map((id) => ({ ...node, id }))];
  expect(statusText({ nodeId: 'a', leaderId: 'a', nodes }).split('\n').slice(7, -1)).toEqual([
    'a, b, c and 2 more: members: f is Dead',
    'a: s5 (for the last 9 s)',
    'a: s4 (for the last 9 s)',
    'a: s3 (for the last 9 s)',
    'a: and likewise in 2 more, which --json lists',
  ]);
});

it('`status` names a hot shard, and says whose view it is without a majority of the voters', () => {
  const shard = { hosts: [], leaderId: 'a', sizeBytes: null, failureMargin: 1 };
  const shards = [
    { ...shard, group: 3, name: 'shard-3', calls: { reads: 1, writes: 1, isHot: false } },
    { ...shard, group: 4, name: 'shard-4', calls: { reads: 90, writes: 8, isHot: true } },
  ];
  const health = {
    ready: true,
    reasons: [],
    role: 'follower',
    term: 1,
    commitIndex: 1,
    appliedIndex: 1,
    certificateExpiresSeconds: null,
  } satisfies NodeStatus['health'];
  const textWith = (responsive: readonly string[]): string => {
    const nodes = ['a', 'b', 'c'].map((id): NodeStatus => ({
      id,
      addr: '',
      state: 'Alive',
      votes: true,
      health: responsive.includes(id) ? health : null,
    }));
    return statusText({ nodeId: 'a', leaderId: 'a', nodes, shards });
  };
  expect(textWith(['a', 'b'])).toContain('\nshard-4: hot, with 98% of all calls\n');
  expect(textWith(['a', 'b'])).not.toContain('view');
  expect(textWith(['a'])).toContain(
    '\nthis is the view of a, which reaches 1 of 3 voters and may itself be cut off\n',
  );
});

it.each([
  [
    { pointMs: 0 },
    'continuous backup by a is 3 s behind, with its newest point at 1970-01-01T00:00:00.000Z\n',
  ],
  [{ uploader: null, problem: 'No leader.' }, 'continuous backup has no restore point yet: No leader.\n'],
])('`status` has a line for continuous backup: %o', (given, text) => {
  const backups = { ageMs: 3000, everyMs: 5000, pointMs: null, problem: null, uploader: 'a', ...given };
  expect(statusText({ nodeId: 'a', leaderId: 'a', nodes: [], backups })).toContain(text);
});
