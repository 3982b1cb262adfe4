import { toPromise } from '@cluster/core/support';
import { type NodePorts, World } from '@cluster/sim';
import { rejection } from '@cluster/sim/testing';
import { type Place, Transport } from '@cluster/transport';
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

// Real nodes have the same two cases, in the transport's relay.node.test.ts.
it('a relay connects to its target directly, but may itself be reached through a relay', async () => {
  const world = new World({ seed: 1 });
  const start = async (nodeId: string): Promise<[Transport, Map<string, Place>]> => {
    const all: NodePorts[] = [];
    world.spawn(nodeId, (own) => (all.push(own), {}));
    const ports = all[0] as NodePorts;
    const places = new Map<string, Place>();
    const directory = { lookup: (id: string) => places.get(id) };
    const identity = { nodeId, clusterName: 'prod' };
    const streams = new SimulatedStreams({ ...ports, ...identity });
    const transport = new Transport(
      { ...identity, bind: { host: ports.host, port: 7947 }, relay: true },
      { clock: ports.clock, streams, directory, seed: 1, bootId: nodeId },
    );
    streams.relayOver(transport, directory);
    return [await world.settle(transport.start()), places];
  };
  const [[a, ofA], [b, ofB], [x, ofX], [c]] = [
    await start('a'),
    await start('b'),
    await start('x'),
    await start('c'),
  ];
  c.handle(64, (bytes) => bytes);
  const via = (through: string, to: string): Place => ({
    host: world.addressOf(to),
    port: 1,
    relay: { through, to, isPreferred: true },
  });
  const ask = (from: Transport): Promise<Uint8Array> =>
    from.request('c', 64, Uint8Array.of(7), { timeoutMs: 20_000 });
  ofA.set('b', b.local).set('x', via('b', 'x')).set('c', via('b', 'c'));
  ofB.set('x', x.local).set('c', via('x', 'c'));
  ofX.set('c', c.local);
  expect([...(await world.settle(ask(b)))]).toEqual([7]);
  expect(await world.settle(rejection(ask(a)))).toMatchObject({ fault: 'environment' });
  ofA.set('c', via('x', 'c'));
  // The backoff after the failed dial ends.
  await world.pass(20_000);
  expect([...(await world.settle(ask(a)))]).toEqual([7]);
});
