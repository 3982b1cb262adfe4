import { afterEach, expect, test, vi } from 'vitest';
import { addressOf, type Place, placeIn } from '../src/page/address.ts';
import { AddressBar } from '../src/page/address-bar.ts';

const spec = { world: 'raft', seed: 1, nodes: 5 };
const simple: Place = {
  source: null,
  runs: [{ of: spec }],
  shown: 0,
  beside: null,
  view: { at: 500 },
  breakpoints: [],
};

test('a single simulation has the address that earlier releases wrote', () => {
  expect(addressOf(simple)).toBe('#seed=1&world=raft&nodes=5&at=500');
  expect(placeIn('#seed=1&world=raft&nodes=5&at=500')).toEqual(simple);
});

test.each([0, 1, 2])(
  'traces, forks, selections and breakpoints are read back, with run %i shown',
  (shown) => {
    const place: Place = {
      source: { kind: 'files', names: ['a & b.cltrace', '#c'], id: 'x1' },
      runs: [
        { of: 0 },
        { of: 1 },
        {
          of: { ...spec, faults: [1, 2], script: [{ type: 'crash', node: 'n1', after: 7 }] },
          title: 'n1 crashes',
          forked: [0, 6],
          chapters: [{ atMs: 1.5, name: 'n3 elected' }],
        },
      ],
      shown,
      beside: [0, 2],
      view: { at: 9, skip: 1, ms: 2.25, incident: 0, group: 'raft:2', node: 'n2', machine: 'a\nb\nc' },
      breakpoints: [{ node: 'n2', state: 'leader' }, { transition: 'a->*' }],
    };
    expect(placeIn(addressOf(place))).toEqual(place);
  },
);

test('of runs that exceed the length of a URL, the shown one is kept', () => {
  const runs = [1, 2, 3].map((seed) => ({ of: { world: 'live', seed, from: 'x'.repeat(900_000) } }));
  expect(placeIn(addressOf({ ...simple, runs, shown: 1 }))?.runs).toEqual([runs[1]]);
});

test.each([
  ['#seed=x', 'the seed in the URL is not an integer'],
  ['#seed=1&run=1', 'the run in the URL is not in its list of runs'],
  ['#seed=1&runs=[null]', 'the list of runs in the URL is not valid'],
  ['#seed=1&runs=[{"chapters":[null]}]', 'the list of runs in the URL is not valid'],
  ['#seed=1&runs=[{"of":0}]', 'the list of runs in the URL is not valid'],
  ['#seed=1&runs=[{', 'the runs in the URL is not valid JSON'],
  ['#source=web', 'the source in the URL is not valid'],
  ['#seed=1&break=colour=red', 'The breakpoint "colour=red" is not valid'],
])('%s is refused', (address, why) => {
  expect(() => placeIn(address)).toThrow(why);
});

afterEach(() => {
  vi.useRealTimers();
  vi.unstubAllGlobals();
});

test.each([
  ['a key that is held down', false, 76],
  ['playback', true, 11],
])(
  '30 s of %s stay below the rate limit of browsers, and end at the last address',
  (_, isPlaying, writes) => {
    vi.useFakeTimers({ toFake: ['setTimeout', 'clearTimeout', 'performance'] });
    const written: string[] = [];
    vi.stubGlobal('location', { hash: '' });
    vi.stubGlobal('history', {
      replaceState: (_state: null, _title: string, url: string) => written.push(url),
    });
    let at = 0;
    const bar = new AddressBar(() => `#at=${at}`);
    while (at++ < 1500) {
      bar.update(isPlaying);
      vi.advanceTimersByTime(20);
    }
    expect(written).toHaveLength(writes);
    bar.update(false);
    vi.advanceTimersByTime(400);
    expect(written.at(-1)).toBe(`#at=${at}`);
  },
);
