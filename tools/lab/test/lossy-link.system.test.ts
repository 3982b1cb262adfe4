/** The lab names the lossy link that `status()` names, although its path is never degraded. */
import type { TraceEvent, TraceHeader } from '@cluster/core';
import { expect, test } from 'vitest';
import { headlineOf, sentenceOf } from '../src/page/run/incidents/headline.ts';
import { incidentsOf } from '../src/page/run/incidents/incidents.ts';
import { mergeLogs } from '../src/page/run/merge-logs.ts';
import { RunLog } from '../src/page/run/run-log.ts';
import { SlowCluster } from './slow-cluster.ts';

function incidentsIn(cluster: SlowCluster): ReturnType<typeof incidentsOf> {
  const logs = cluster.traces().map(([header, ...records]) => {
    const log = new RunLog(header as TraceHeader);
    log.append(records as TraceEvent[]);
    return log;
  });
  return incidentsOf(mergeLogs(logs) as RunLog);
}

test('a link that loses 22% of its packets in one direction is the headline, and an outage is no loss', async () => {
  const cluster = await SlowCluster.start();
  await cluster.world.pass(45_000);
  await cluster.partition('n3', 6000);
  cluster.world.pause('n2');
  await cluster.world.pass(3000);
  cluster.world.resume('n2');
  await cluster.world.pass(45_000);
  expect(incidentsIn(cluster).filter(({ kind }) => kind === 'link')).toEqual([]);

  cluster.world.setLink('n1', 'n2', { lossRate: 0.22 });
  await cluster.world.pass(60_000);
  expect((await cluster.status()).nodes[0]?.warnings).toEqual([
    expect.stringContaining('the link to n2 is lossy'),
  ]);
  const incidents = incidentsIn(cluster);
  expect(incidents.filter(({ kind }) => kind === 'link')).toHaveLength(1);
  const incident = headlineOf(incidents);
  expect(incident && sentenceOf(incident)).toMatch(
    /^The link between n1 and n2 loses \d+% of its packets\.$/,
  );
});
