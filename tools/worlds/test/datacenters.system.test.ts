import { World } from '@cluster/sim';
import { expect, it } from 'vitest';
import { type DatacentersSummary, playDatacenters } from '../src/datacenters/datacenters-world.ts';
import { showDatacenters } from '../src/datacenters/show-datacenters.ts';

it('demo --datacenters: a partitioned datacenter blocks no other, loses nothing, and accepts writes again once reconnected', async () => {
  let text = '';
  expect(await showDatacenters((more) => (text += more), true, { cutMs: 800, seed: 3 })).toBe(0);
  const summary = JSON.parse(text) as DatacentersSummary;
  expect(summary).toMatchObject({ lost: 0 });
  expect(summary.writes).toBeGreaterThan(30);
  expect(summary.nearShare).toBeGreaterThanOrEqual(0.99);
  // An election, and trips over the slow links.
  expect(summary.writesAgainMs).toBeLessThan(3000);
  expect(summary.backAgainMs).toBeLessThan(3000);
});

it.each([
  ['ownMajority', 'a term has one leader'],
  ['writesForgotten', 'nothing acknowledged is lost'],
] as const)('the planted bug %s is found', async (bug, rule) => {
  const plan = { cut: 'whole', beforeMs: 300, cutMs: 100, readEveryMs: 500, calmMs: 1500, bug } as const;
  await expect(playDatacenters(new World({ seed: 1 }), plan)).rejects.toThrow(rule);
});
