import { ClusterError, silentLogger } from '@cluster/core';
import { encodeJson } from '@cluster/core/support';
import { ManualClock } from '@cluster/sim/testing';
import { expect, it } from 'vitest';
import { requestControl } from '../../../src/network/messaging/control.ts';
import { controlMessages } from '../../../src/network/messaging/control-messages.ts';
import { Loopback } from '../../../src/network/messaging/loopback.ts';
import {
  requestSections,
  type SectionReaders,
  serveNodeStatus,
} from '../../../src/operations/health/node-status.ts';

const health = {
  ready: true,
  reasons: [],
  role: 'leader' as const,
  term: 2,
  commitIndex: 5,
  appliedIndex: 5,
  certificateExpiresSeconds: null,
};
const rates = [{ group: 3, reads: 1, writes: 2 }];

/** A node, and the types of the requests that it gets. @param isOld whether it lacks `nodeStatus`, as 0.10 does. */
function node(readers: Partial<SectionReaders>, isOld = false) {
  const loopback = new Loopback('n1', new ManualClock());
  const types: number[] = [];
  const messenger = {
    handle: loopback.handle.bind(loopback),
    request: async (_to: string, type: number, bytes: Uint8Array) => {
      types.push(type);
      if (isOld && type === controlMessages.nodeStatus.id)
        throw new ClusterError({ code: 'TRANSPORT_UNKNOWN_TYPE', fault: 'peer', message: 'No.', advice: '' });
      return loopback.request(type, bytes, { timeoutMs: 1000 });
    },
  };
  const usual = {
    health: () => health,
    diagnosis: () => ({ activities: [], slow: [], warnings: [] }),
    engine: () => 'SQLite',
    shards: () => [],
    rates: () => rates,
  };
  serveNodeStatus(messenger, { ...usual, ...readers }, silentLogger);
  return { messenger, types };
}

it('gets the named sections in one request', async () => {
  const { messenger, types } = node({});
  expect(await requestSections(messenger, 'n1', ['health', 'engine'], {})).toEqual({
    health,
    engine: 'SQLite',
  });
  expect(types).toHaveLength(1);
});

it('omits a section that fails, is invalid or is unknown, and keeps the others', async () => {
  const { messenger } = node({
    diagnosis: () => expect.unreachable(),
    shards: () => [{ group: -1 }] as never,
  });
  const names = ['health', 'diagnosis', 'shards', 'later' as never] as const;
  expect(await requestSections(messenger, 'n1', names, {})).toEqual({ health });
  expect(controlMessages.nodeStatus.response.decode(encodeJson({ rates, later: 1 }))).toEqual({ rates });
});

it('uses the messages of 0.10 in both directions', async () => {
  const { messenger } = node({}, true);
  expect(await requestSections(messenger, 'n1', ['health', 'rates'], {})).toEqual({ health, rates });
  expect(await requestControl(messenger, 'n1', controlMessages.shardReport, undefined, {})).toEqual([]);
});
