/** What the page makes of the traces of real nodes: incidents, gaps, Raft groups, titles and the search. */
import type { TraceStep } from '@cluster/core';
import { describe, expect, test } from 'vitest';
import { headlineOf, sentenceOf } from '../src/page/run/incidents/headline.ts';
import type { Incident } from '../src/page/run/incidents/incident.ts';
import { incidentsOf } from '../src/page/run/incidents/incidents.ts';
import { routesOf } from '../src/page/run/incidents/routing.ts';
import { mergeLogs } from '../src/page/run/merge-logs.ts';
import { inSelectedGroup, Moments } from '../src/page/run/moments.ts';
import type { RunLog } from '../src/page/run/run-log.ts';
import { matcherOf } from '../src/page/run/search.ts';
import { titleOf } from '../src/page/run/titles.ts';
import { type Draft, type Fields, logOf, originMs, type Parts, stall } from './drafts.ts';

const role = (from: string, to: string, silentMs = 0): TraceStep['machines'] => [
  {
    machine: 'raft.role',
    instance: 'role',
    event: { type: 'ELECTION_DUE', silentMs },
    from,
    to,
    taken: [],
    context: {},
    actions: [],
  },
];
const raft = (ms: number, node: string, view: NonNullable<Parts['view']>, core = 'raft:0'): Draft => [
  ms,
  node,
  core,
  { type: 'READ' },
  { view },
];
const electionTimer = { type: 'TIMER', timer: 'role/xstate.after.electionTimeout.raft.role.follower' };
const texts = (log: RunLog): readonly (readonly (string | undefined)[])[] =>
  incidentsOf(log).map(({ text, cause }) => [
    text,
    cause?.kind === 'unknown' ? `unknown: ${cause.text}` : cause?.text,
  ]);

describe('the incidents of a trace', () => {
  const following = raft(0, 'b', { role: 'follower', term: 1, leader: 'a' });
  const campaign: Draft = [
    5300,
    'b',
    'raft:0',
    electionTimer,
    { machines: role('follower', 'preCandidate', 300), view: { leader: null } },
  ];
  const takeover = [following, campaign, raft(5310, 'b', { role: 'leader', term: 2, leader: 'b' })];
  const leading = raft(0, 'a', { role: 'leader', term: 1, leader: 'a' });
  const resumed = raft(6000, 'a', { role: 'follower', term: 2, leader: 'b' });

  const every = (stepMs: number, fromMs: number, toMs: number): number[] =>
    Array.from({ length: (toMs - fromMs) / stepMs }, (_, at) => fromMs + at * stepMs);
  /** Pre-votes that get no response. */
  const campaigns = (node: string, ...peers: readonly string[]): Draft[] => {
    const effects = peers.map((to) => ({ type: 'send', to, message: { type: 'voteRequest', pre: true } }));
    return every(500, 5200, 9200).map((ms) => [ms, node, 'raft:0', electionTimer, { effects }]);
  };
  const failure = (ms: number, node: string, what: string, reason: string): Draft => [
    ms,
    node,
    'world',
    { type: 'FAILURE', what, code: 'CODE', reason, nodeId: node },
  ];
  const cutOff = [leading, ...campaigns('a', 'b', 'c'), raft(9300, 'b', {})];
  const restart = (ms: number): Draft => [ms, 'a', 'raft:0', { type: 'START' }];

  test('the first election is none', () => expect(texts(logOf(leading, following))).toEqual([]));

  test.each<readonly [string, readonly Draft[], RegExp]>([
    ['stalls', [leading, ...stall(5000, 'a', 800), resumed], /^a stalled for 0\.8 s/],
    ['is killed', [leading], /^unknown: the trace of a ends at/],
    ['is killed and leaves no trace', [], /^unknown: there is no trace of a/],
    [
      'is killed and restarts',
      [leading, ...campaigns('b', 'a'), restart(9000)],
      /^unknown: the trace of a ends at/,
    ],
    [
      'is killed while its follower stalls',
      [leading, ...stall(4950, 'b', 240), ...campaigns('b', 'a').slice(0, 1)],
      /^unknown: the trace of a ends/,
    ],
    [
      'is starting',
      [
        [
          5000,
          'a',
          'manager',
          { type: 'START' },
          { machines: role('created', 'starting').map((one) => ({ ...one, machine: 'manager.lifecycle' })) },
        ],
        restart(6000),
      ],
      /^a was still starting/,
    ],
    ['stalled long before', [leading, ...stall(1000, 'a', 800), resumed], /^unknown: $/],
    ['stalls too briefly', [leading, ...stall(5150, 'a', 100), resumed], /^unknown: $/],
    [
      'receives but does not respond',
      [
        leading,
        ...campaigns('b', 'a'),
        [6201, 'a', 'raft:0', { type: 'MESSAGE', from: 'b' }],
        raft(9300, 'a', {}),
      ],
      /^unknown: $/,
    ],
    ['is cut off', cutOff, /^network partition: b heard nothing from a,/],
    [
      'is cut off and stalls often',
      [...cutOff, ...every(250, 4000, 9000).flatMap((ms) => stall(ms, 'a', 240))],
      /^network partition/,
    ],
    [
      'throws and restarts',
      [leading, failure(5000, 'a', 'uncaught exception', 'TypeError'), restart(9000)],
      /^a failed: CODE, TypeError/,
    ],
    [
      'threw in an earlier run',
      [failure(1000, 'a', 'uncaught exception', 'TypeError'), restart(2000), ...cutOff],
      /^network partition/,
    ],
    [
      'has a full disk',
      [
        leading,
        [
          5000,
          'a',
          'raft:0',
          { type: 'FAILED', what: 'storage', code: 'DISK_FULL' },
          { machines: role('leader.steady', 'failed') },
        ],
      ],
      /^a failed: DISK_FULL/,
    ],
  ])('an election has only a proven cause when the leader %s', (_, drafts, cause) => {
    expect(texts(logOf(...takeover, ...drafts))).toContainEqual([
      'b became leader in term 2, replacing a',
      expect.stringMatching(cause),
    ]);
  });

  test('a follower that is cut off is listed, although no election follows', () => {
    const log = logOf(
      leading,
      following,
      campaign,
      ...campaigns('b', 'a'),
      raft(9300, 'b', { leader: 'a' }),
      raft(9300, 'a', {}),
    );
    expect(texts(log)).toEqual([['b had no leader for 4.0 s', expect.stringContaining('network partition')]]);
  });

  test('a lost lock is explained only by the absence of a majority', () => {
    const lost = [...cutOff, following, failure(8000, 'a', 'lock lost', 'lapsed')];
    expect(texts(logOf(...lost))).toEqual([
      ['a: lock lost: CODE, lapsed', 'unknown: there is no trace of c'],
    ]);
    expect(texts(logOf(...lost, raft(0, 'c', {}), raft(9300, 'c', {})))[0]?.[1]).toBe(
      'network partition: a heard nothing from b, c, which kept running',
    );
  });

  const lifecycle = (ms: number, node: string, type: string, from: string, to: string): Draft => [
    ms,
    node,
    'manager',
    { type },
    { machines: role(from, to).map((one) => ({ ...one, machine: 'manager.lifecycle' })) },
  ];
  const dials = (node: string, peer: string, reason: string, fromMs: number, toMs: number): Draft[] => {
    const effects = [
      { type: 'handshakeFailed', peer, refusal: { code: 'TRANSPORT_CONNECT_FAILED', reason } },
    ];
    return every(500, fromMs, toMs).map((ms) => [
      ms,
      node,
      'transport',
      { type: 'DIAL_FAILED' },
      { effects },
    ]);
  };
  const refusals = (node: string, peer: string, fromMs: number, toMs: number): Draft[] =>
    dials(node, peer, 'connect ECONNREFUSED', fromMs, toMs);
  const causes = (...drafts: readonly Draft[]): string => texts(logOf(...drafts)).join('\n');

  test.each([
    [9250, false],
    [5100, true],
  ])('with a peer that has started at %i ms, a silence until 9.2 s is a partition: %s', (ms, isPartition) => {
    const start = [
      lifecycle(1000, 'a', 'START', 'created', 'starting'),
      lifecycle(ms, 'a', 'OPENED', 'starting', 'running.alone'),
    ];
    const silence = [following, campaign, ...campaigns('b', 'a'), raft(9300, 'b', {}), raft(9300, 'a', {})];
    expect(causes(...start, ...silence)).toMatch(
      isPartition ? /network partition/ : /,a was still starting$/,
    );
  });

  test('a restarted node was not cut off while it was down', () => {
    const restarted = [restart(8500), ...dials('a', 'b', 'timed out', 8600, 9100), raft(9300, 'a', {})];
    const found = causes(following, ...refusals('b', 'a', 1000, 8000), ...campaigns('b', 'a'), ...restarted);
    expect(found).toContain('a refused connections');
    expect(found).not.toContain('partition');
  });

  test('a firewall that rejects connections between running nodes is a partition', () => {
    expect(causes(leading, following, ...refusals('b', 'a', 1000, 8000), raft(9300, 'a', {}))).toMatch(
      /network partition: b heard nothing from a/,
    );
  });

  test('a node that has just been killed comes before an earlier election, until it is back', () => {
    const killed = [...takeover, ...refusals('b', 'c', 95_000, 96_000)];
    expect(sentence(logOf(...killed))).toBe(
      'c was unreachable from b for at least 0.5 s, until the trace ends, because c refused connections.',
    );
    const back: Draft = [96_000, 'b', 'raft:0', { type: 'MESSAGE', from: 'c' }];
    expect(incidentsOf(logOf(...killed, back)).filter(({ isOngoing }) => isOngoing)).toEqual([]);
  });

  test('a node that has long been dead comes before a later failure that has ended', () => {
    const later = failure(50_000, 'b', 'rolling restart halted', 'hook');
    expect(sentence(logOf(following, ...refusals('b', 'c', 1000, 96_000), later))).toMatch(
      /^c was unreachable/,
    );
  });

  test('an old missed probe of a node without a trace is not taken to last', () => {
    const effects = [{ type: 'notify', notice: 'Suspect', member: { name: 'c' } }];
    const log = logOf(
      [1000, 'b', 'swim', { type: 'TIMER' }, { effects }],
      ...takeover,
      raft(96_000, 'b', {}),
    );
    expect(sentence(log)).toMatch(/^b became leader/);
  });

  test('a quiesced leader that has lost its followers has no quorum, whatever its role', () => {
    const groups = ['raft:0', 'raft:3'].map((core) =>
      raft(0, 'a', { role: 'leader', term: 2, leader: 'a', voters: ['a', 'b', 'c'], group: 'shard 3' }, core),
    );
    expect(sentence(logOf(...groups, ...['b', 'c'].flatMap((peer) => refusals('a', peer, 1000, 2000))))).toBe(
      'a saw no quorum in the main group, shard-3 without b, c for at least 0.5 s, until the trace ends, because b, c refused connections.',
    );
  });

  test('incidents are in order of time, and nodes in order of name', () => {
    const log = logOf(
      raft(0, 'n10', {}),
      raft(1, 'n2', {}),
      ...stall(10, 'n2', 200),
      failure(300, 'n10', 'join failed', 'key'),
      failure(400, 'n2', 'rolling restart halted', 'hook'),
    );
    expect(log.nodes).toEqual(['n2', 'n10']);
    expect(texts(log)).toEqual([
      ['n2 stalled for 0.2 s', undefined],
      ['n10: join failed: CODE, key', undefined],
      ['n2: rolling restart halted: CODE, hook', undefined],
    ]);
  });

  test('overlapping dumps of one process count each step once', () => {
    const early = [leading, raft(10, 'a', {})];
    const missed: Draft = [10, 'a', 'world', { type: 'MISSED', steps: 9, until: originMs + 30 }];
    expect(mergeLogs([logOf(...early, raft(20, 'a', {})), logOf(...early)])?.steps.map(({ t }) => t)).toEqual(
      [0, 10, 20],
    );
    const wrapped = mergeLogs([logOf(...early), logOf(leading, missed, raft(40, 'a', {}))]);
    expect(wrapped?.steps.map(({ input }) => input.type)).toEqual(['READ', 'READ', 'MISSED', 'READ']);
  });

  test('a repeated failure is one entry, with the repetitions that were not kept', () => {
    const failed = { type: 'EXCHANGE_FAILED', code: 'SWIM_KEY_MISMATCH', reason: 'wrong key' };
    const log = logOf([0, 'd', 'swim', failed], [3_600_000, 'd', 'swim', failed, { repeats: 98 }]);
    expect(texts(log)).toEqual([
      [expect.stringMatching(/SWIM_KEY_MISMATCH, wrong key \[100 times on d/), undefined],
    ]);
  });

  const rejected = (ms: number, node: string, reason: string): Draft => [
    ms,
    node,
    'world',
    { type: 'FAILURE', what: 'call rejected', code: 'MANAGER_QUERY_TIMEOUT', reason, nodeId: node },
  ];
  /** The last sample of a resource that was slow for 10 s. */
  const slowUntil = (ms: number, node: string, resource: string): Draft => [
    ms + 5000,
    node,
    'world',
    { type: 'SLOW', resource, latencyMs: 3000, durationMs: 10_000, agoMs: 5000, isOver: true },
  ];
  const sentence = (log: RunLog): string => sentenceOf(headlineOf(incidentsOf(log)) as Incident);

  test('rejected calls do not get the reason of another', () => {
    const full = 'query() failed: MANAGER_QUERY_TIMEOUT, caused by SQL_DISK_FULL';
    const later = [9000, 9100].map((ms) => rejected(ms, 'a', 'query() failed: MANAGER_QUERY_TIMEOUT'));
    expect(texts(logOf(leading, rejected(1000, 'a', full), ...later))).toEqual([
      [expect.stringMatching(/SQL_DISK_FULL$/), undefined],
      [expect.stringMatching(/MANAGER_QUERY_TIMEOUT, query\(\) failed \[2 times/), undefined],
    ]);
  });

  test.each([
    ['its node is overloaded', slowUntil(25_000, 'a', 'queue'), /^a could not keep up/],
    ['its node was overloaded before', slowUntil(15_000, 'a', 'queue'), /^none$/],
    ['the disk of one follower is slow', slowUntil(25_000, 'b', 'disk'), /^none$/],
  ])('a timeout has only a cause that accounts for it when %s', (_, slow, cause) => {
    const log = logOf(leading, following, raft(0, 'c', {}), slow, rejected(20_000, 'a', 'query() failed'));
    expect(texts(log).at(-1)?.[1] ?? 'none').toMatch(cause);
  });

  test('a trace opens on the latest incident, and on the longest effect of a partition', () => {
    const partition = [
      ...cutOff,
      following,
      campaign,
      ...campaigns('b', 'a'),
      raft(9300, 'b', { leader: 'a' }),
    ];
    const aftermath = failure(9400, 'b', 'node lease lost', 'expired');
    expect(sentence(logOf(...partition, aftermath))).toMatch(
      /^b had no leader for 4\.0 s, because of a network partition/,
    );
    expect(sentence(logOf(...partition, slowUntil(30_000, 'b', 'disk')))).toBe(
      'b had a slow disk for 10.0 s: an fsync of the Raft log took 3.0 s.',
    );
  });

  test('the record of a one-way partition explains the verdicts of both nodes', () => {
    const oneWay = { type: 'FAILURE', what: 'one-way partition', code: 'CODE', nodeId: 'b' };
    const down = (node: string, peer: string): Draft => [
      5100,
      node,
      'health',
      { type: 'PROBE_DONE' },
      { effects: [{ type: 'notify', event: { type: 'Down', peer } }] },
    ];
    const log = logOf(...cutOff, ...campaigns('b', 'a'), down('a', 'b'), down('b', 'a'), [
      9000,
      'a',
      'world',
      oneWay,
    ]);
    const cause = 'one-way partition: packets from a to b were lost, but those from b to a arrived';
    expect(texts(log).map(([, why]) => why)).toEqual([cause, cause, cause]);
  });

  test('what several failure detectors say about one node is one entry', () => {
    const notify = (notice: string): Parts => ({
      effects: [{ type: 'notify', notice, member: { name: 'a' } }],
    });
    const log = logOf(
      leading,
      [3000, 'b', 'swim', { type: 'TIMER' }, notify('Suspect')],
      [
        4000,
        'c',
        'health',
        { type: 'PROBE_DONE' },
        { effects: [{ type: 'notify', event: { type: 'Down', peer: 'a' } }] },
      ],
      [8000, 'b', 'swim', { type: 'TIMER' }, notify('Dead')],
    );
    expect(texts(log)).toEqual([
      [
        'a: path down, member declared dead, member suspected (on b, c)',
        expect.stringMatching(/^unknown: the trace of a ends/),
      ],
    ]);
  });
});

test('in a gap, the values of a node are marked as old and its timers are unknown', () => {
  const log = logOf(
    [
      0,
      'a',
      'raft:0',
      { type: 'READ' },
      { view: { commit: 1 }, effects: [{ type: 'setTimer', timer: 'beat', delayMs: 50 }] },
    ],
    [1, 'a', 'world', { type: 'MISSED', steps: 9000, until: originMs + 9000 }],
    [9000, 'a', 'raft:0', { type: 'STATE' }, { view: { commit: 700 } }],
    raft(9001, 'b', {}),
  );
  const moments = new Moments(log);
  expect(log.gaps).toEqual([{ node: 'a', index: 1, fromMs: 1, toMs: 9000 }]);
  expect(moments.after(1).nodes.get('a')).toMatchObject({
    missingUntil: new Map([['raft:0', originMs + 9000]]),
    timers: new Map(),
  });
  expect(moments.after(2).nodes.get('a')?.missingUntil.size).toBe(0);
  expect(log.happenings).toEqual([]);
});

test('a message is not linked to an equal one from before a gap of its sender', () => {
  const message = { type: 'append', term: 1, entries: [] };
  const log = logOf(
    [0, 'a', 'raft:0', { type: 'TIMER' }, { effects: [{ type: 'send', to: 'b', message }] }],
    [1, 'a', 'world', { type: 'MISSED', steps: 9000, until: originMs + 9000 }],
    [8000, 'b', 'raft:0', { type: 'MESSAGE', from: 'a', message }],
  );
  expect(log.causeOf(log.lastOf.get('b') ?? 0)).toBe(-1);
});

test('statuses and values follow the selected Raft group', () => {
  const log = logOf(
    raft(0, 'a', { group: 'data', role: 'follower' }),
    raft(1, 'a', { group: 'control store', role: 'leader' }, 'raft:2'),
    raft(2, 'a', { state: 'idle' }, 'comparison:0'),
    raft(3, 'a', { incarnation: 1 }, 'swim'),
  );
  const shown = (): readonly unknown[] => [
    log.groups.nameOf(log.groups.selected),
    log.statusAt('a', 3).status,
    ...(inSelectedGroup(new Moments(log).after(3), log.groups).nodes.get('a')?.views.keys() ?? []),
  ];
  expect(shown()).toEqual(['data', 'follower', 'raft:0', 'comparison:0', 'swim']);
  log.groups.chosen.value = 'raft:2';
  expect(shown()).toEqual(['control store', 'leader', 'raft:2', 'swim']);
});

describe('titles and the search', () => {
  const address = { host: '10.0.0.2', port: 7946 };
  const packet = (message: Fields): Fields => ({
    type: 'PACKET',
    from: address,
    messages: [message],
    rejected: [],
  });
  const message = (fields: Fields): Fields => ({ type: 'MESSAGE', from: 'bob', message: fields });
  const routed = { type: 'routed', nodeId: 'y', because: 'session is pinned to this endpoint' };
  const log = logOf(
    [0, 'ann', 'swim', packet({ type: 'ping', node: 'ann', source: { node: 'bob', address } })],
    [1, 'ann', 'swim', packet({ type: 'ack', seqNo: 77 })],
    [2, 'ann', 'raft:0', message({ type: 'voteRequest', pre: true })],
    [3, 'ann', 'raft:0', message({ type: 'append', entries: [] })],
    [4, 'ann', 'raft:0', electionTimer, { machines: role('follower', 'follower') }],
    [5, 'ann', 'raft:0', electionTimer, { machines: role('follower', 'preCandidate') }],
    [1006, 'ann', 'balancer', { type: 'PICK', newSession: '#5f0c9a1e77b2' }, { effects: [routed] }],
    [
      1007,
      'ann',
      'swim',
      { type: 'JOIN' },
      { effects: [{ type: 'joinFinished', failures: [{ code: 'NET_REFUSED' }] }] },
    ],
  );

  test('each step is named after what it was', () => {
    expect(log.steps.map((_, at) => titleOf(log, at))).toEqual([
      'ping from bob',
      'ack from bob',
      'pre-vote request from bob',
      'heartbeat from bob',
      'timer: leader contact check',
      'election timeout',
      'pick y: session is pinned to this endpoint',
      'join',
    ]);
    expect(routesOf(log)).toEqual([
      { index: 6, text: 'ann → y: session is pinned to this endpoint [1 request]' },
    ]);
  });

  test.each([
    ['net_refused', [7]],
    ['seqNo=77', [1]],
    ['ping from bob', [0]],
    ['10.0.0.2:7946', [0, 1]],
    ['"election timeout"', [5]],
    ['from bob !swim', [2, 3]],
    ['2027-01-02T03:04:06', [6, 7]],
    ['#5f0c9a1e77b2', [6]],
    ['#5f0c9a1e77b3', []],
  ])('%s finds the steps %j', (query, indexes) => {
    expect([...log.steps.keys()].filter(matcherOf(log, query) ?? Boolean)).toEqual(indexes);
  });
});
