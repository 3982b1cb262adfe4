import { readFileSync } from 'node:fs';
import { expect, test } from 'vitest';
import { runAgeing } from '../src/ageing/ageing.ts';
import { limits } from '../src/ageing/limits.ts';

test(
  'no store, table or metric of a cluster grows with its uptime',
  { tags: 'night', timeout: 1_800_000 },
  async () => {
    const { grown, sizes } = await runAgeing({ rounds: 3 });
    expect(grown).toEqual({});
    // Each kind of measurement has found something.
    for (const name of [
      'control store life/',
      'series of cluster_health_checks_total',
      'KiB in a database file',
      'Records.#changes',
    ])
      expect(sizes.get(name)).toBeGreaterThan(0);
  },
);

test('the reference states the limits that the sources have', () => {
  const rows = readFileSync(new URL('../../../docs/reference/retention.md', import.meta.url), 'utf8').split(
    '\n',
  );
  for (const { row, value } of limits.filter((limit) => limit.row !== undefined))
    expect(rows.find((line) => line.startsWith(`| ${row}`))).toContain(value.toLocaleString('en'));
});
