import { readFileSync } from 'node:fs';
import { runFuzz } from '@cluster/fuzz';
import { expect, it } from 'vitest';
import { differences } from '../src/differential/differences.ts';
import { sqlDifferentialTarget } from '../src/targets/sql-differential.ts';
import { sqlGuardsTarget } from '../src/targets/sql-guards.ts';

const options = { inputs: 150, seed: 2026, inputMsMax: 50_000 };

it('no statement bypasses the authorizer, halts the replicas or makes them diverge', async () => {
  const { failures, targets } = await runFuzz([sqlGuardsTarget], options);
  expect(failures).toEqual([]);
  expect(Object.values(targets[0]?.reached ?? {})).not.toContain(0);
});

it('scripts have the same results as in plain SQLite', async () => {
  const { failures, targets } = await runFuzz([sqlDifferentialTarget], options);
  expect(failures).toEqual([]);
  expect(Object.values(targets[0]?.reached ?? {})).not.toContain(0);
}, 240_000);

it.each(Object.entries(differences))('the README lists the difference %s', (_, phrase) => {
  const readme = readFileSync(new URL('../../../packages/sql/README.md', import.meta.url), 'utf8');
  const section = readme.split('\n## ').find((text) => text.startsWith('Differences from SQLite'));
  expect(section?.replaceAll(/\s+/g, ' ')).toContain(phrase);
});
