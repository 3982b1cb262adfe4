/** Connections through another node, on real sockets. */
import { once } from 'node:events';
import { type AddressInfo, connect, createServer, type Server } from 'node:net';
import { MetricsRegistry } from '@cluster/core';
import { describeError } from '@cluster/core/support';
import { until } from '@cluster/sim/testing';
import type { ChannelStatus, Place, Transport } from '@cluster/transport';
import { type NodeTransport, startTransport } from '@cluster/transport/node';
import type { StartOptions } from '@cluster/transport/node/support';
import { afterEach, beforeAll, describe, expect, it } from 'vitest';
import { TestAuthority } from './certificates.ts';

let authority: TestAuthority;
beforeAll(async () => {
  authority = await TestAuthority.create();
});

const open: Transport[] = [];
const servers: Server[] = [];
afterEach(async () => {
  await Promise.all(open.splice(0).map((transport) => transport.stop()));
  for (const server of servers.splice(0)) server.close();
});

/** Each node's directory of the other nodes. */
type Directory = Map<string, Place>;

async function start(
  nodeId: string,
  directory: Directory,
  options: Partial<StartOptions> = {},
  missed?: (nodeId: string) => void,
): Promise<NodeTransport> {
  const config = { clusterName: 'prod', relay: true, backoffMaxMs: 200, keepaliveIdleMs: 60 };
  const transport = await startTransport(
    {
      nodeId,
      bind: { host: '127.0.0.1', port: 0 },
      tls: await authority.issue(nodeId),
      ...config,
      ...options,
    },
    {
      directory: { lookup: (id) => directory.get(id), ...(missed && { missed }) },
      metrics: new MetricsRegistry(),
    },
  );
  open.push(transport);
  return transport;
}

/** Forwards and records traffic: what a relay sees. */
async function recorder(to: Place): Promise<{ readonly place: Place; readonly seen: Uint8Array[] }> {
  const seen: Uint8Array[] = [];
  const server = createServer((from) => {
    const onward = connect(to);
    for (const [a, b] of [
      [from, onward],
      [onward, from],
    ] as const) {
      a.on('data', (bytes: Uint8Array) => seen.push(bytes)).on('error', () => b.destroy());
      a.pipe(b);
    }
  });
  servers.push(server);
  await once(server.listen(0, '127.0.0.1'), 'listening');
  return { place: { host: '127.0.0.1', port: (server.address() as AddressInfo).port }, seen };
}

/** An address without a listener. */
async function closedPort(): Promise<Place> {
  const server = createServer();
  await once(server.listen(0, '127.0.0.1'), 'listening');
  const { port } = server.address() as AddressInfo;
  server.close();
  await once(server, 'close');
  return { host: '127.0.0.1', port };
}

const channel = (transport: Transport, peer: string): ChannelStatus | undefined =>
  transport.channels().find((one) => one.peer === peer);
const relayTo = (transport: Transport, peer: string): string | null | undefined =>
  channel(transport, peer)?.connection?.relay;

/** `a` does not reach `c`, and both reach `b`. */
async function withCutLink(options: Partial<StartOptions> = {}): Promise<{
  readonly a: NodeTransport;
  readonly c: NodeTransport;
  readonly ofA: Directory;
  readonly direct: Place;
  readonly seen: readonly Uint8Array[];
}> {
  const [ofA, ofB]: Directory[] = [new Map(), new Map()] as [Directory, Directory];
  const a = await start('a', ofA);
  const b = await start('b', ofB, options);
  const c = await start('c', new Map());
  c.handle(64, (bytes, { from }) => new TextEncoder().encode(`${from}: ${new TextDecoder().decode(bytes)}`));
  const { place, seen } = await recorder(c.local);
  ofB.set('c', place);
  ofA.set('b', b.local);
  const relay = { through: 'b', to: 'c', isPreferred: false };
  ofA.set('c', { ...(await closedPort()), relay });
  return { a, c, ofA, direct: { ...c.local, relay }, seen };
}

const ask = async (from: Transport, text: string): Promise<string> =>
  new TextDecoder().decode(await from.request('c', 64, new TextEncoder().encode(text)));

describe('a node that cannot be reached directly', () => {
  it('is reached through a relay, which cannot read the traffic, and directly again once possible', async () => {
    const { a, c, ofA, direct, seen } = await withCutLink();
    expect(await ask(a, 'the secret')).toBe('a: the secret');
    expect(relayTo(a, 'c')).toBe('b');
    expect(channel(c, 'a')?.connection).toMatchObject({ isRelayed: true, relay: null });
    const large = 'x'.repeat(3_000_000);
    expect(await ask(a, large)).toHaveLength(3_000_003);
    const passed = Buffer.concat(seen);
    expect(passed.length).toBeGreaterThan(6_000_000);
    expect(passed.includes('the secret')).toBe(false);
    expect(passed.includes('x'.repeat(20))).toBe(false);

    const session = channel(c, 'a')?.sessionsBegun;
    ofA.set('c', direct);
    await until(() => relayTo(a, 'c') === null);
    expect(await ask(a, 'again')).toBe('a: again');
    expect(channel(c, 'a')?.connection?.isRelayed).toBe(false);
    // The session continued over the new connection.
    expect(channel(c, 'a')?.sessionsBegun).toBe(session);
  });

  it('is reached through a preferred relay even while the direct path works', async () => {
    const { a, ofA, direct } = await withCutLink();
    ofA.set('c', direct);
    expect(await ask(a, '1')).toBe('a: 1');
    expect(relayTo(a, 'c')).toBeNull();
    ofA.set('c', { ...direct, relay: { through: 'b', to: 'c', isPreferred: true } });
    a.renew('c');
    await until(() => relayTo(a, 'c') === 'b');
    expect(await ask(a, '2')).toBe('a: 2');
  });
});

describe('a relay', () => {
  it('serves no peer when disabled, and uses only its own directory', async () => {
    const off = await withCutLink({ relay: false });
    await expect(ask(off.a, '')).rejects.toMatchObject({ fault: 'environment' });
    const { a, ofA } = await withCutLink();
    const nobody = { ...(await closedPort()), relay: { through: 'b', to: 'd', isPreferred: false } };
    ofA.set('d', nobody);
    await expect(a.request('d', 64, new Uint8Array(0))).rejects.toMatchObject({ fault: 'environment' });
  });

  it('tries the node’s second address from its directory, and reports when it reaches neither', async () => {
    const [ofA, ofB]: Directory[] = [new Map(), new Map()] as [Directory, Directory];
    const missed: string[] = [];
    const a = await start('a', ofA);
    const c = await start('c', new Map());
    const b = await start('b', ofB, {}, (id) => {
      missed.push(id);
      if (missed.length === 1) ofB.set('c', c.local);
    });
    c.handle(64, (bytes) => bytes);
    ofA.set('b', b.local);
    ofA.set('c', { ...(await closedPort()), relay: { through: 'b', to: 'c', isPreferred: true } });
    ofB.set('c', await closedPort());
    expect(await ask(a, 'hello')).toBe('hello');
    expect(missed).toEqual(['c']);
    ofB.set('c', await closedPort());
    const stream = a.openStream('b', 63);
    await stream.write(Uint8Array.of(1, 99));
    await expect(stream.read()).rejects.toThrow('the relay cannot reach the node: connect ECONNREFUSED');
    expect(missed).toEqual(['c', 'c']);
  });

  it('serves no more than its limit', async () => {
    const { a, ofA, direct } = await withCutLink({ relaysMax: 1 });
    expect(await ask(a, '1')).toBe('a: 1');
    /** Why a connection to a node without a name is refused. */
    const refusal = async (): Promise<string> => {
      const stream = a.openStream('b', 63);
      try {
        await stream.write(Uint8Array.of(0));
        return String(await stream.read());
      } catch (error) {
        return describeError(error);
      }
    };
    expect(await refusal()).toContain('limit of 1 connections. ');
    // The relay slot is free again soon after the connection has moved.
    ofA.set('c', direct);
    await until(() => relayTo(a, 'c') === null);
    let last = '';
    do last = await refusal();
    while (last.includes('limit of 1 connections. '));
    expect(last).toContain('the target node ID is invalid');
  });
});

// The simulator has the same two cases, in the manager's simulated-streams.test.ts.
it('a relay connects to its target directly, but may itself be reached through a relay', async () => {
  const [ofA, ofB, ofX]: Directory[] = [new Map(), new Map(), new Map()] as [Directory, Directory, Directory];
  const [a, b, x] = [await start('a', ofA), await start('b', ofB), await start('x', ofX)];
  const c = await start('c', new Map());
  c.handle(64, (bytes) => bytes);
  const closed = await closedPort();
  const via = (through: string, to: string): Place => ({
    ...closed,
    relay: { through, to, isPreferred: true },
  });
  ofA.set('b', b.local).set('x', via('b', 'x')).set('c', via('b', 'c'));
  ofB.set('x', x.local).set('c', via('x', 'c'));
  ofX.set('c', c.local);
  expect(await ask(b, 'one hop')).toBe('one hop');
  await expect(ask(a, 'two hops')).rejects.toThrow('the relay cannot reach the node');
  const d = await start('d', ofA.set('c', via('x', 'c')));
  expect(await ask(d, 'nested')).toBe('nested');
  expect([relayTo(d, 'x'), relayTo(d, 'c')]).toEqual(['b', 'x']);
});
