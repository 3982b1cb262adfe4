import { encode, failure } from '@cluster/sim/testing';
import { expect, it } from 'vitest';
import { EngineVersions } from '../../../src/replication/divergence/engine-versions.ts';
import { FakeLog, FakeMessenger } from '../../fakes.ts';

it("the engine learns the members' versions after each reconnect, and an idle group sends no requests", async () => {
  const [messenger, log] = [new FakeMessenger(), new FakeLog()];
  const running: Record<string, string | null> = { n2: '1', n3: '1' };
  let [requests, known] = [0, ''];
  messenger.requestPlan = async (to) => {
    requests++;
    if (running[to] === null) throw failure('TRANSPORT_PEER_STARTING', 'safe');
    return encode(JSON.stringify({ engine: running[to], state: null }));
  };
  const versions = new EngineVersions({
    nodeId: 'n1',
    group: 0,
    messenger,
    log: () => log,
    engine: {
      version: '1',
      comparisonState: () => 'compared',
      encodeComparisonStep: () => new Uint8Array(),
      setMemberVersions: (all) => (known = all.join()),
    },
  });
  for (const nowMs of [0, 1000, 600_000]) await versions.poll(nowMs);
  expect([known, requests]).toEqual(['1,1,1', 2]);

  running['n3'] = null;
  versions.connected('n3');
  await versions.poll(601_000);
  expect(known).toBe('1,1');
  running['n3'] = '2';
  await versions.poll(602_000);
  expect(known).toBe('1,1,2');
});
