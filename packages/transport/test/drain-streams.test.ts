/** Streams and their handlers during a drain. */
import { toPromise } from '@cluster/core/support';
import type { TransportStream } from '@cluster/transport';
import { expect, it } from 'vitest';
import { bytes, Service } from './service-world.ts';

function pair() {
  const service = new Service();
  const options = { drainTimeoutMs: 20_000 };
  const sleep = (ms: number): Promise<void> =>
    toPromise((done) => void service.clock.setTimer(ms, () => done({ ok: true, value: undefined })));
  return { service, sleep, a: service.start('a', options), b: service.start('b', options) };
}

const reasonOf = ({ draining }: TransportStream): unknown =>
  (draining.reason as { code?: string } | undefined)?.code;

it.each(['a', 'b'] as const)('both ends of a stream observe the drain of %s, and finish it', async (who) => {
  const { service, sleep, ...nodes } = pair();
  const seen: Record<string, unknown> = {};
  nodes.b.handleStream(70, async (stream) => {
    while (!stream.draining.aborted) await sleep(10);
    seen['b'] = reasonOf(stream);
    await stream.write(bytes(3));
  });
  const stream = nodes.a.openStream('b', 70);
  stream.draining.addEventListener('abort', () => {
    seen['a'] = reasonOf(stream);
    stream.end();
  });
  await service.run(100);
  expect(seen).toEqual({});
  void nodes[who].stop().then(() => (seen['isStopped'] = true));
  await service.run(200);
  expect(seen).toEqual({
    a: 'TRANSPORT_PEER_LEFT',
    b: 'TRANSPORT_PEER_LEFT',
    [who]: 'TRANSPORT_CLOSED',
    isStopped: true,
  });
  expect([await stream.read(), await stream.read(), stream.signal.aborted]).toEqual([bytes(3), null, false]);
});

it('a stream handler outlives its stream, calls out, and is awaited', async () => {
  const { service, sleep, a, b } = pair();
  const seen: unknown[] = [];
  a.handle(71, () => bytes(2));
  a.handleStream(72, (stream) => {
    seen.push(reasonOf(stream));
    stream.reset();
  });
  b.handleStream(70, async () => {
    await sleep(300);
    seen.push(await b.request('a', 71, bytes(1)), reasonOf(b.openStream('a', 72)));
    await sleep(100);
  });
  const stream = a.openStream('b', 70);
  await service.run(50);
  stream.reset();
  await service.run(50);
  void b.stop().then(() => seen.push('stopped'));
  await service.run(500);
  expect(seen).toEqual([bytes(2), 'TRANSPORT_CLOSED', 'TRANSPORT_PEER_LEFT', 'stopped']);
});

it('a stream whose connection is already lost does not hold the drain', async () => {
  const { service, a, b } = pair();
  b.handleStream(70, async (stream) => {
    await stream.read();
  });
  a.openStream('b', 70);
  await service.run(50);
  service.network.cutAll();
  await service.run(2);
  expect(b.peers()).toMatchObject([{ session: 'interrupted' }]);
  let isStopped = false;
  void b.stop().then(() => (isStopped = true));
  await service.run(50);
  expect(isStopped).toBe(true);
});
