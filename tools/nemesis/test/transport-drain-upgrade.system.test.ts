/** A transport drains beside its successor, with release 0.9 at the other end of its connections or as the process that drains. */
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { pathToFileURL } from 'node:url';
import { bundle, historyHas, packagesOf } from '@cluster/programs';
import * as current from '@cluster/transport/node';
import { afterAll, beforeAll, describe, expect, it, onTestFinished } from 'vitest';
import { type Release, releases } from './released.ts';

type Package = typeof current;
type Options = Partial<Parameters<Package['startTransport']>[0]>;

const { commit } = releases.find((release) => release.version === '0.9') as Release;
const [version, held] = [70, 71];
const nothing = new Uint8Array(0);
const patient = { timeoutMs: 60_000 };

/** A node that responds with its number: immediately to `version`, and to `held` after `release()`. */
async function serve({ startTransport }: Package, nodeId: string, number: number, options: Options = {}) {
  const transport = await startTransport({ nodeId, tls: 'development', drainTimeoutMs: 60_000, ...options });
  let release = (): void => undefined;
  const released = new Promise<void>((resolve) => (release = resolve));
  const seen = { held: 0, events: [] as string[] };
  transport.handle(version, () => Uint8Array.of(number));
  transport.handle(held, async () => {
    seen.held++;
    await released;
    return Uint8Array.of(number);
  });
  transport.onEvent(({ type, reason }) => void seen.events.push(`${type} ${reason}`));
  onTestFinished(() => {
    release();
    return transport.stop();
  });
  const ask = (to: string, typeId = version): Promise<unknown> =>
    transport.request(to, typeId, nothing, patient).then(
      ([from]) => from,
      (error: { readonly code: string }) => error.code,
    );
  return { transport, release, seen, ask };
}

describe.skipIf(!(await historyHas(commit)))('with release 0.9', () => {
  let old: Package;
  let directory: string;
  beforeAll(async () => {
    directory = mkdtempSync(join(tmpdir(), 'drain-upgrade-'));
    const programs = { transport: join(await packagesOf(commit, directory), 'transport/src/node.ts') };
    const { transport } = await bundle({ programs, outdir: join(directory, 'released') });
    old = await import(/* @vite-ignore */ pathToFileURL(transport).href);
  }, 120_000);
  afterAll(() => rmSync(directory, { recursive: true, force: true }));

  it('as the server, its successor is reached while it finishes a call and a stream', async () => {
    const server = await serve(old, 'server', 1);
    server.transport.handleStream(version, async (stream) => {
      await stream.read();
    });
    const bind = server.transport.local;
    const caller = await serve(current, 'caller', 9, { peers: { server: bind } });
    const stream = caller.transport.openStream('server', version);
    const long = caller.ask('server', held);
    await expect.poll(() => server.seen.held).toBe(1);
    const stopped = server.transport.stop();
    await expect.poll(() => stream.draining.aborted).toBe(true);
    await serve(current, 'server', 2, { bind });
    expect(await caller.ask('server')).toBe(2);
    stream.end();
    server.release();
    expect([await long, await stream.read()]).toEqual([1, null]);
    await stopped;
    expect(await caller.ask('server')).toBe(2);
  });

  it('as the peer, it serves a draining process, gets its response, and then reaches the successor', async () => {
    const server = await serve(current, 'server', 1);
    const bind = server.transport.local;
    const peer = await serve(old, 'peer', 9, { peers: { server: bind } });
    const long = peer.ask('server', held);
    await expect.poll(() => server.seen.held).toBe(1);
    const stopped = server.transport.stop();
    await serve(current, 'server', 2, { bind });
    expect(await server.ask('peer')).toBe(9);
    server.release();
    expect(await long).toBe(1);
    await stopped;
    await expect.poll(() => peer.ask('server')).toBe(2);
    expect(peer.seen.events).toEqual(['up connected', 'down TRANSPORT_PEER_LEFT', 'up connected']);
  });

  it('as the peer, it keeps a successor that has dialled in, whatever the draining process calls', async () => {
    const peer = await serve(old, 'peer', 9);
    const peers = { peer: peer.transport.local };
    const server = await serve(current, 'server', 1, { peers });
    expect(await server.ask('peer')).toBe(9);
    peer.transport.post('server', held, nothing);
    await expect.poll(() => server.seen.held).toBe(1);
    const stopped = server.transport.stop();
    const successor = await serve(current, 'server', 2, { peers });
    expect(await successor.ask('peer')).toBe(9);
    await expect.poll(() => server.ask('peer')).toBe('TRANSPORT_CLOSED');
    server.release();
    await stopped;
    expect([await peer.ask('server'), await successor.ask('peer')]).toEqual([2, 9]);
    expect(successor.seen.events).toEqual(['up connected']);
  });
});
