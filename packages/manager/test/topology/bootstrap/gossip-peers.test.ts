import { setImmediate } from 'node:timers/promises';
import { failure } from '@cluster/sim/testing';
import { expect, it } from 'vitest';
import { GossipPeers, type GossipPeersOptions } from '../../../src/topology/bootstrap/gossip-peers.ts';
import { tagNames } from '../../../src/network/membership/node-info.ts';

it('a peer that announces no claim counts as one without a log only once it has responded', async () => {
  const codes = ['TRANSPORT_TIMEOUT', 'TRANSPORT_REMOTE_ERROR'];
  const timers: (() => void)[] = [];
  const member = { id: 'old', state: 'Alive', incarnation: 1, tags: { [tagNames.transport]: '1' } };
  const options = {
    context: {
      nodeId: 'new',
      config: {},
      clock: { setTimer: (_: number, fire: () => void) => timers.push(fire) },
    },
    dispatcher: { send: () => Promise.reject(failure(codes.shift() ?? '', 'unsafe')) },
    membership: { members: () => [member] },
    localLogs: { inspect: () => ({ content: 'none' }) },
  };
  const claims: unknown[] = [];
  const survey = (): void => void claims.push(peers.list()[0]?.claim);
  const peers = new GossipPeers(options as unknown as GossipPeersOptions, survey);
  survey();
  await setImmediate();
  timers.shift()?.();
  await setImmediate();
  expect(claims).toEqual([null, null, { type: 'none' }]);
});
