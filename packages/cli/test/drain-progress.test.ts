import type { ClusterStatus, ShardStatus } from '@cluster/manager';
import type { ShardMove } from '@cluster/manager/support';
import { expect, it } from 'vitest';
import { removeWithProgress } from '../src/node/drain-progress.ts';

const shard = (group: number, move: Partial<ShardMove>): ShardStatus => ({
  group,
  name: `shard-${group}`,
  hosts: [],
  leaderId: 'n1',
  sizeBytes: null,
  failureMargin: 1,
  move: { reason: 'drain', from: 'n4', to: null, waitsFor: null, snapshot: null, ...move },
});

/** The request times out this many times. `sentBytes` maps their number to the progress. */
async function remove(timeouts: number, sentBytes: (requests: number) => number, mayRenew = true) {
  let [requests, text] = [0, ''];
  const status = async (): Promise<ClusterStatus> => ({
    nodeId: 'n1',
    leaderId: 'n1',
    nodes: [],
    drains: [{ nodeId: 'n4', groups: [3, 4, 5], waitsFor: '' }],
    shards: [
      shard(3, { to: 'n2', snapshot: { bytes: sentBytes(requests), totalBytes: 50e6 } }),
      ...[4, 5].map((group) => shard(group, { waitsFor: 'n3 lacks disk space' })),
    ],
  });
  const request = async (): Promise<void> => {
    if (++requests <= timeouts)
      throw Object.assign(new Error('timed out'), { code: 'MANAGER_CHANGE_UNFINISHED' });
  };
  const removal = removeWithProgress('n4', { request, status, mayRenew, say: (more) => void (text += more) });
  return {
    isDone: await removal.then(
      () => true,
      () => false,
    ),
    requests,
    text,
  };
}

it('prints each change of a drain once', async () => {
  expect((await remove(2, (requests) => requests * 1e6)).text.split('\n')).toEqual([
    'n4 is draining: 3 shards left to move',
    'shard-3: move from n4 to n2 (drain), 1.0 MB of 50.0 MB sent',
    'shard-4, shard-5: move from n4 (drain), waiting: n3 lacks disk space',
    'shard-3: move from n4 to n2 (drain), 2.0 MB of 50.0 MB sent',
    '',
  ]);
});

it('renews only the default timeout, and only while the drain makes progress', async () => {
  expect(await remove(30, (requests) => requests * 1e6)).toMatchObject({ isDone: true, requests: 31 });
  expect(await remove(30, () => 0)).toMatchObject({ isDone: false, requests: 11 });
  expect(await remove(30, (requests) => requests * 1e6, false)).toMatchObject({ isDone: false, requests: 1 });
});
