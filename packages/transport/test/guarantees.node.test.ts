/** The delivery guarantees of the README on real sockets: under load, during certificate rotation and across a restart. */
import type { Address, ClusterError, Logger } from '@cluster/core';
import { until } from '@cluster/sim/testing';
import type { Transport } from '@cluster/transport';
import { defineMessage } from '@cluster/transport/codec';
import { priorities } from '@cluster/transport/internal';
import { type NodeTransport, startTransport } from '@cluster/transport/node';
import { expect, it, vi } from 'vitest';
import * as z from 'zod';
import { TestAuthority } from './certificates.ts';
import { bytes, Service } from './service-world.ts';

const Numbered = defineMessage(64, z.object({ n: z.int(), padding: z.instanceof(Uint8Array) }), z.int());
const numbered = (n: number) => ({ n, padding: new Uint8Array(n % 50 === 0 ? 100_000 : 100) });
const range = (length: number): number[] => Array.from({ length }, (_, n) => n);
const timeoutMs = 60_000;
/** A starved test machine must not look like a dead peer. */
const settings = {
  clusterName: 'prod',
  pingTimeoutMs: timeoutMs,
  handshakeTimeoutMs: timeoutMs,
  dialTimeoutMs: timeoutMs,
};

const addresses = new Map<string, Address>();

async function start(
  ca: TestAuthority,
  nodeId: string,
  bind: Address | string = '127.0.0.1:0',
): Promise<NodeTransport> {
  const directory = { lookup: (id: string) => addresses.get(id) };
  const node = await startTransport(
    { ...settings, nodeId, bind, tls: await ca.issue(nodeId) },
    { directory },
  );
  addresses.set(nodeId, node.local);
  return node;
}

const peerCertificate = (node: Transport): string | null | undefined =>
  node.channels()[0]?.connection?.certificate;

it('keeps order and loses nothing while both sides rotate their certificates under load', async () => {
  const ca = await TestAuthority.create();
  await using b = await start(ca, 'b');
  await using a = await start(ca, 'a');
  const handled = new Map<string, number[]>(priorities.map((priority) => [priority, []]));
  Numbered.handle(b, ({ n }, { priority }) => (handled.get(priority)?.push(n), n));
  b.handleStream(70, (stream) => stream.readable.pipeTo(stream.writable));
  const echo = a.openStream('b', 70);
  const echoed = new Response(echo.readable as never).arrayBuffer();
  const chunks = range(6).map((round) => new Uint8Array(300_000).fill(round));

  for (const [round, chunk] of chunks.entries()) {
    const [rotating, other, nodeId] = round % 2 === 0 ? ([a, b, 'a'] as const) : ([b, a, 'b'] as const);
    const tls = await ca.issue(nodeId);
    await a.ping('b', { timeoutMs });
    const before = peerCertificate(other);
    const numbers = range(200).map((i) => round * 200 + i);
    const calls = priorities.map((priority) =>
      Promise.all(numbers.map((n) => Numbered.request(a, 'b', numbered(n), { priority, timeoutMs }))),
    );
    const written = echo.write(chunk);
    rotating.rotate(tls);
    expect(await Promise.all(calls)).toEqual(priorities.map(() => numbers));
    await written;
    await until(() => ![before, undefined].includes(peerCertificate(other)));
  }
  echo.end();
  expect(Buffer.from(await echoed).equals(Buffer.concat(chunks))).toBe(true);
  expect([...handled.values()]).toEqual(priorities.map(() => range(1200)));
});

it('handles nothing twice across a restart, and nothing that failed as safe to retry', async () => {
  const ca = await TestAuthority.create();
  const handled: number[] = [];
  const serve = (node: NodeTransport): void => Numbered.handle(node, ({ n }) => (handled.push(n), n));
  await using first = await start(ca, 'b');
  await using a = await start(ca, 'a');
  serve(first);
  const call = (n: number): Promise<string> =>
    Numbered.request(a, 'b', numbered(n), { timeoutMs }).then(
      () => 'answered',
      ({ retry }: ClusterError) => retry,
    );
  const calls = [call(0)];
  await calls[0];
  for (let n = 1; n < 2000; n++) calls.push(call(n));
  await first.stop();
  await using second = await start(ca, 'b', first.local);
  serve(second);
  await Promise.all(calls);
  await until(async () => (await (calls[calls.length] = call(calls.length))) === 'answered');

  const outcomes = await Promise.all(calls);
  const seen = new Set(handled);
  expect(handled).toEqual([...seen].toSorted((x, y) => x - y));
  expect(
    outcomes.filter((outcome, n) => outcome !== 'unsafe' && seen.has(n) !== (outcome === 'answered')),
  ).toEqual([]);
});

it('logs the posts that are lost when a session ends', async () => {
  const service = new Service();
  const logged: unknown[] = [];
  const logger: Logger = { log: (_level, message, fields) => void logged.push({ message, ...fields }) };
  const [a, b] = [service.start('a', { resumeTimeoutMs: 100 }, logger), service.start('b')];
  b.handle(64, () => undefined);
  void a.send('b', 64, bytes(1));
  await service.run(50);
  service.network.latencyMs = 10_000;
  expect(range(3).map(() => a.post('b', 64, bytes(1)))).toEqual([true, true, true]);
  await service.run(5);
  service.network.cutAll();
  await service.run(20_000);
  expect(logged).toContainEqual(
    expect.objectContaining({ message: 'dropped one-way messages', peer: 'b', messages: 3 }),
  );
});

it('keeps running when the logger throws', async () => {
  const service = new Service();
  const log = vi.fn((): never => JSON.parse('{') as never);
  const [a, b] = [service.start('a', {}, { log }), service.start('b')];
  b.handle(64, () => bytes(2));
  a.post('b', 99, bytes(1));
  await service.run(100);
  const [response] = await Promise.all([a.request('b', 64, bytes(1)), service.run(100)]);
  expect([log.mock.calls.length > 0, response]).toEqual([true, bytes(2)]);
});
