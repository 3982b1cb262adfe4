/** The sentence on which a real trace opens: it is in words, and blames only what the trace proves. */
import { exportedMachines, workspaceRoot } from '@cluster/check';
import type { StateDefinition } from '@cluster/core/internal';
import { definitionOf, failureRulesOf } from '@cluster/core/support';
import { describe, expect, test } from 'vitest';
import { headlineOf, sentenceOf } from '../src/page/run/incidents/headline.ts';
import { severities } from '../src/page/run/incidents/incident.ts';
import { incidentsOf } from '../src/page/run/incidents/incidents.ts';
import { type Draft, type Fields, logOf, type Parts, stall } from './drafts.ts';

const machines = (await exportedMachines(workspaceRoot())).map(({ machine }) => machine);
/** In the end, the two nodes are in contact. */
const running = ['a', 'b'].flatMap((node): Draft[] => [
  [0, node, 'swim', { type: 'TIMER' }],
  [200_000, node, 'swim', { type: 'PACKET', from: node === 'a' ? 'b' : 'a' }],
]);

/** A click makes any entry the headline. */
const sentences = (...drafts: readonly Draft[]): string[] =>
  incidentsOf(logOf(...running, ...drafts)).map(sentenceOf);

function headline(...drafts: readonly Draft[]): string | undefined {
  const incident = headlineOf(
    incidentsOf(logOf(...running, ...drafts)).filter(({ severity }) => severity > severities.minor),
  );
  return incident && sentenceOf(incident);
}

const move = (machine: string, from: string, to: string, event: Fields): Parts => ({
  machines: [{ machine, instance: 'b', event, from, to, taken: [], context: {}, actions: [] }],
});
const failure = (fields: object, ms = 5000): Draft => [
  ms,
  'a',
  'world',
  { type: 'FAILURE', nodeId: 'a', ...fields },
];

describe('the headline ranks the problems of shards by what users lose', () => {
  const shards = (problem: string, fields: object = {}, ms = 30_000): Draft => [
    ms,
    'a',
    'world',
    { type: 'SHARDS', problem, shards: ['shard-3'], hosts: [], detail: '', durationMs: 10_000, ...fields },
  ];
  const revoked = failure({ what: 'node lease revoked', reason: 'it has expired' }, 33_000);
  const missing = shards('missingReplica', { shards: ['shard-4'], hosts: ['c'] });
  const hot = shards('hot', { detail: '900 reads and 2 writes per second' });

  test('no quorum comes before a missing replica and a later revoked lease', () => {
    expect(headline(missing, shards('noQuorum', { hosts: ['c', 'd'] }), hot, revoked)).toBe(
      'a saw no quorum in shard-3 without c, d for at least 10.0 s. The cause is unknown: there is no trace of c, d.',
    );
  });

  test('a missing replica comes before a revoked lease', () => {
    expect(headline(missing, revoked)).toBe(
      'shard-4 lacked a replica on c for at least 10.0 s, as seen from a.',
    );
  });

  test('a stuck move says why it waits', () => {
    expect(headline(shards('stuckMove', { detail: 'the disk of b is full' }), revoked)).toBe(
      'shard-3 could not move for at least 10.0 s: the disk of b is full.',
    );
  });

  test('a missing replica names what keeps it from moving', () => {
    expect(
      headline(missing, shards('stuckMove', { shards: ['shard-4'], detail: 'c has run out of disk space' })),
    ).toBe(
      'shard-4 lacked a replica on c for at least 10.0 s, as seen from a, and could not move: c has run out of disk space.',
    );
  });

  test('a hot shard comes before the overload that it causes, but not before a failure', () => {
    const overload: Draft = [
      31_000,
      'a',
      'world',
      { type: 'SLOW', resource: 'queue', latencyMs: 2000, durationMs: 6000 },
    ];
    expect(headline(hot, overload)).toBe(
      'shard-3 was hot for at least 10.0 s: 900 reads and 2 writes per second on a.',
    );
    expect(headline(hot, revoked)).toContain('node lease revoked');
  });

  test('a shard that is still hot comes before what has ended, but not before what lasts', () => {
    const stillHot = shards('hot', { detail: '900 reads' }, 198_000);
    const lost = (ms: number): Draft => shards('noQuorum', { shards: ['shard-4'], hosts: ['c'] }, ms);
    expect(headline(stillHot, lost(190_000), failure({ what: 'node lease lost' }, 192_000))).toBe(
      'shard-3 was hot for at least 10.0 s, until the trace ends: 900 reads on a.',
    );
    expect(headline(stillHot, lost(197_000))).toContain('no quorum in shard-4');
  });

  test('a shard that loses its quorum later is not given the duration of another', () => {
    const report = (ms: number, ...names: readonly string[]): Draft =>
      shards('noQuorum', { shards: names, hosts: ['c'], durationMs: ms - 10_000 }, ms);
    const found = sentences(
      report(60_000, 'shard-3'),
      ...[65_000, 70_000].map((ms) => report(ms, 'shard-3', 'shard-4')),
    );
    expect(found.map((sentence) => /shard.* s\b/.exec(sentence)?.[0])).toEqual([
      'shard-3 without c for at least 60.0 s',
      'shard-4 without c for at least 5.0 s',
    ]);
  });

  test('a problem that has long ended hides no later incident', () => {
    expect(headline(shards('noQuorum', {}, 12_000), revoked)).toContain('node lease revoked');
  });
});

describe('no headline prints raw fields', () => {
  const fields = { someRatio: 0.123, rise: 4321 };
  /** The fields above, a constant, a name in camel case other than a timeout setting, a transition, or a missing value. */
  const raw =
    /0\.123|4321|[A-Z]_[A-Z]|\b(?!\w+TimeoutMs)[a-z]+[A-Z]|[→{}[\]]|undefined|NaN|characters\)|: [.:]/;
  const statesOf = (state: StateDefinition): StateDefinition[] => [state, ...state.states.flatMap(statesOf)];

  test('for any failure that a machine declares', () => {
    const rules = machines.flatMap((machine) => failureRulesOf(machine) ?? []);
    expect(rules.length).toBeGreaterThan(30);
    for (const { what, code, on } of rules)
      for (const words of Object.values(on))
        for (const reason of [words, `${words}: ${code}, caused by SQL_DISK_FULL`]) {
          const sentence = headline(failure({ what, code, reason, ...fields }));
          expect(sentence).toContain(`${what}: ${words}`);
          expect(sentence).not.toMatch(raw);
        }
  });

  test('for any event, state or notification of a machine that counts as a failure', () => {
    const found = machines.flatMap((machine) => {
      const states = statesOf(definitionOf(machine).root);
      const events = new Set(states.flatMap(({ transitions }) => transitions.map(({ event }) => event)));
      return ['someCore', machine.id.replace(/^raft.*/, 'raft:0').replace(/\..*/, '')].flatMap((core) => [
        ...[...events].flatMap((type) => sentences([5000, 'a', core, { type, ...fields }])),
        ...states.flatMap(({ key }) => {
          const type = key.replace(/^./, (first) => first.toUpperCase());
          const effects = [
            { type: 'notify', notice: type, member: { name: 'b' }, event: { type, peer: 'b', nodeId: 'b' } },
          ];
          const event = { type: 'SOME_EVENT', ...fields };
          return sentences([
            5000,
            'a',
            core,
            event,
            { ...move(machine.id, 'someState.inner', key, event), effects },
          ]);
        }),
      ]);
    });
    for (const what of [
      'path degraded',
      'path down',
      'peer failing',
      'endpoint ejected',
      'member suspected',
      'node fenced',
      'sync failed',
    ])
      expect(found).toContainEqual(expect.stringContaining(what));
    expect(found.filter((sentence) => raw.test(sentence))).toEqual([]);
  });

  test.each([
    [undefined, 'widget too large'],
    ['(31 characters)', 'widget too large'],
    ['MANAGER_WIDGET_TOO_LARGE, caused by SQL_DISK_FULL', 'widget too large, caused by SQL disk full'],
    ['the variable WIDGET_SIZE is not set.', 'the variable WIDGET_SIZE is not set'],
  ])('for an unknown failure with the reason %s', (reason, words) => {
    expect(headline(failure({ what: 'widget lost', code: 'MANAGER_WIDGET_TOO_LARGE', reason }))).toBe(
      `a: widget lost: ${words}.`,
    );
  });
});

describe('a degraded path', () => {
  function probe(from: string, to: string, roundTripMs: number | null, lossRatio: number, ms = 5000): Draft {
    const event = { type: 'PROBE', latencyMs: roundTripMs ?? 1, latencyMaxMs: 250, lossRatio, lossMax: 0.15 };
    const effects = [{ type: 'notify', event: { type: to === 'up' ? 'Up' : 'Degraded', peer: 'b' } }];
    const input = { type: 'PROBE_DONE', peer: 'b', roundTripMs, datagrams: { sent: 4, answered: 4 } };
    return [ms, 'a', 'health', input, { ...move('health.path', from, to, event), effects }];
  }

  test('is a lossy or a slow link', () => {
    expect(headline(probe('up', 'degraded', 8, 0.22))).toBe(
      'The link between a and b loses 22% of its packets.',
    );
    expect(headline(probe('unknown', 'degraded', 320, 0))).toBe(
      'The link between a and b is slow: a round trip takes 320 ms.',
    );
  });

  test.each([
    ['the peer stops responding', [probe('up', 'degraded', null, 0.19)]],
    ['an outage has just ended', [probe('down', 'degraded', 1, 0.4)]],
    ['the peer stalls', [...stall(4100, 'b', 850), probe('up', 'degraded', 900, 0)]],
    [
      'only the first probe is slow',
      [probe('unknown', 'degraded', 300, 0), probe('degraded', 'up', 1, 0, 9000)],
    ],
  ])('is not blamed on the link when %s', (_, drafts) => {
    expect(sentences(...drafts).join()).toContain('path degraded');
    expect(sentences(...drafts).join()).not.toContain('link');
  });
});

test('repeated stalls are one incident, without the short or much earlier ones', () => {
  const series = [100_000, 105_000, 110_000].flatMap((ms) => stall(ms, 'a', 800));
  expect(headline(...stall(1000, 'a', 900), ...stall(102_000, 'a', 120), ...series)).toBe(
    'a stalled 3 times in 10.8 s, for up to 0.8 s.',
  );
});

test.each([
  ['cannot promote b: it is not eligible', ['a'], 4000, false],
  ['cannot remove b: the change was not committed', ['a'], 6000, false],
  ['cannot remove b: the change was not committed', ['a'], 4000, false],
  ['cannot remove b: the change was not committed', ['a'], 90_000, true],
  ['cannot remove b: the change was not committed', ['a', 'b'], 6000, true],
  ['cannot promote b: it does not respond', ['a', 'b'], 6000, false],
  ['cannot promote b: it does not respond', ['a'], 6000, true],
])('"%s" with the voters %j at %i ms is a headline: %s', (reason, voters, ms, isHeadline) => {
  const effects = [{ type: 'membersChanged', index: 9, configuration: { voters } }];
  expect(
    headline(failure({ what: 'voter change failed', nodeId: 'b', reason }), [
      ms,
      'a',
      'raft:0',
      { type: 'MESSAGE' },
      { effects },
    ]),
  ).toBe(isHeadline ? `a: voter change failed (b): ${reason}.` : undefined);
});

test.each([
  [4000, 6000, false],
  [3000, 4000, true],
])(
  'a removal at %i ms that is undone at %i ms makes its failure a headline: %s',
  (ms, undoneMs, isHeadline) => {
    const change = (index: number, voters: readonly string[]): Draft => [
      index,
      'a',
      'raft:0',
      { type: 'MESSAGE' },
      { effects: [{ type: 'membersChanged', index, configuration: { voters } }] },
    ];
    const failed = failure({
      what: 'voter change failed',
      nodeId: 'b',
      reason: 'cannot remove b: it timed out',
    });
    expect(headline(change(ms, ['a']), failed, change(undoneMs, ['a', 'b'])) !== undefined).toBe(isHeadline);
  },
);

test.each([
  [
    'apply',
    'slow apply',
    'a applied the Raft log slowly in shard orders for 9.0 s: a batch of entries took 4.0 s.',
  ],
  [
    'lock',
    'write lock: requests wait for 4.0 s in shard orders, last held by a transaction on b',
    'a had a contended write lock in shard orders for 9.0 s: requests waited for 4.0 s, and it was last held by a transaction on b.',
  ],
])('a slow %s names its shard', (resource, detail, sentence) => {
  const input = {
    type: 'SLOW',
    resource,
    detail,
    database: 'orders',
    latencyMs: 4000,
    durationMs: 9000,
    isOver: true,
  };
  expect(headline([20_000, 'a', 'world', input])).toBe(sentence);
});

test.each([
  ['MANAGER_TRANSACTION_REFUSED', 15_000, 'a had a contended write lock'],
  ['MANAGER_TRANSACTION_REFUSED', 30_000, 'a: it failed'],
  ['SQL_DISK_FULL', 15_000, 'a: it failed'],
])('with a contended write lock until 20 s, %s at %i ms opens on "%s"', (code, ms, words) => {
  const slow = { type: 'SLOW', resource: 'lock', latencyMs: 1500, durationMs: 9000, isOver: true };
  expect(headline([20_000, 'a', 'world', slow], failure({ what: 'it failed', code }, ms))).toContain(words);
});

test.each([
  [['a'], false],
  [['a', 'b'], true],
])(
  'with the voters %j, a failed connection to the former voter b is a headline: %s',
  (voters, isHeadline) => {
    const change = (index: number, members: readonly string[]): Draft => [
      index,
      'a',
      'raft:0',
      { type: 'MESSAGE' },
      { effects: [{ type: 'membersChanged', index, configuration: { voters: members } }] },
    ];
    const effects = [{ type: 'handshakeFailed', peer: 'b', refusal: { code: 'TRANSPORT_PEER_UNKNOWN' } }];
    const failed: Draft = [5000, 'a', 'transport', { type: 'DIAL_FAILED' }, { effects }];
    expect(headline(change(1000, ['a', 'b']), change(2000, voters), failed) !== undefined).toBe(isHeadline);
  },
);
