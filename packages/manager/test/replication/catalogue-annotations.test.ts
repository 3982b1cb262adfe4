import { annotationsMax } from '@cluster/raft/support';
import { expect, test } from 'vitest';
import {
  catalogueIn,
  foundedShards,
  withCatalogue,
} from '../../src/replication/catalogue/catalogue-annotations.ts';
import { countedRecord } from '../../src/replication/catalogue/catalogue.ts';
import {
  decodeFoundings,
  encodeFoundings,
  withFoundings,
} from '../../src/replication/founding/founding-record.ts';

test('256 shards with the longest names fit beside their foundings, and neither overwrites the other', () => {
  const all = Array.from({ length: 256 }, (_, at) => ({
    group: 65_280 + at,
    name: String(at).padEnd(32, 'x'),
  }));
  const foundings = new Map(
    [1, 2, ...all.map(({ group }) => group)].map((group) => [group, { generation: 1, log: '0000000000abc' }]),
  );
  const record = { count: null, shards: all.slice(9), retired: all.slice(0, 9) };
  const before = withCatalogue(encodeFoundings(foundings), { count: null, shards: all, retired: [] });
  const annotations = withCatalogue(before, record);
  expect(annotations.size).toBeLessThan(annotationsMax);
  expect(Math.max(...Array.from(annotations.keys(), (key) => key.length))).toBeLessThanOrEqual(254);
  expect(decodeFoundings(annotations)).toEqual(foundings);
  expect(catalogueIn(withFoundings(annotations, foundings))).toEqual(record);
});

test('the count survives a leader of 0.7, which writes only the foundings', () => {
  const rewritten = encodeFoundings(decodeFoundings(withCatalogue(undefined, countedRecord(256))));
  expect(catalogueIn(rewritten)?.count).toBe(256);
  expect(foundedShards(rewritten)).toEqual([]);
});
