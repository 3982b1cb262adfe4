import { toPromise } from '@cluster/core';
import { type NodePorts, World } from '@cluster/sim';
import { rejection } from '@cluster/sim/testing';
import type { Transport } from '@cluster/transport';
import { expect, it } from 'vitest';
import { SimulatedStreams } from '../../../src/network/messaging/simulated-streams.ts';

const handlers = { onData: () => undefined, onEnd: () => undefined, onClose: () => undefined };

it.each([
  ['refused', false],
  ['not answered', true],
])('a connection that is %s fails with the code of a real node', async (_, isPartitioned) => {
  const world = new World({ seed: 1 });
  const ports: NodePorts[] = [];
  for (const name of ['n1', 'n2']) world.spawn(name, (own) => (ports.push(own), {}));
  if (isPartitioned) world.perform({ type: 'partition', sides: [['n1'], ['n2']] });
  const streams = new SimulatedStreams({ ...(ports[0] as NodePorts), nodeId: 'n1', clusterName: 'prod' });
  const dialled = toPromise((done) =>
    streams.dial({ host: world.addressOf('n2'), port: 7947 }, handlers, 1000, done),
  );
  expect(await world.settle(rejection(dialled))).toMatchObject({
    code: 'TRANSPORT_CONNECT_FAILED',
    fault: 'environment',
    message: expect.stringMatching(isPartitioned ? /within 1000 ms/ : /refused/),
  });
});

it('a dial over a relay fails, and does not throw, while the transport shuts down', () => {
  const world = new World({ seed: 1 });
  const ports: NodePorts[] = [];
  world.spawn('n1', (own) => (ports.push(own), {}));
  const streams = new SimulatedStreams({ ...(ports[0] as NodePorts), nodeId: 'n1', clusterName: 'prod' });
  const openStream = (): never => {
    throw new Error('shutting down');
  };
  streams.relayOver({ handleStream: () => undefined, openStream } as unknown as Transport, {
    lookup: () => undefined,
  });
  const relay = { through: 'n2', to: 'n3', isPreferred: true };
  const outcomes: unknown[] = [];
  streams.dial({ host: 'n3', port: 7947, relay }, handlers, 1000, (outcome) => outcomes.push(outcome));
  world.runFor(2000);
  expect(outcomes).toMatchObject([
    {
      ok: false,
      error: { code: 'TRANSPORT_CONNECT_FAILED', message: expect.stringContaining('shutting down') },
    },
  ]);
});
