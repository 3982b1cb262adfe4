/** `startSwim` on real sockets: its conventions, key rotation with members that are down, and callbacks that fail. */
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { decodeTrace, formatAddress } from '@cluster/core';
import { systemClock } from '@cluster/core/node';
import { rejection, until } from '@cluster/sim/testing';
import { fixedRoster, QuorumEngine, Swim } from '@cluster/swim';
import { startDatacenter, startSwim, type SwimOptions, type SwimExtras, swimPorts } from '@cluster/swim/node';
import { parseQuorumConfig } from '@cluster/swim/support';
import { describe, expect, it, onTestFinished } from 'vitest';

const [oldKey, newKey] = [1, 2].map((byte) => Buffer.alloc(32, byte).toString('base64')) as [string, string];
const at = (swim: Swim): string => formatAddress(swim.self.address);
const rejects = (): never => Promise.reject(new Error('store is down')) as never;

async function start(
  options: SwimOptions,
  extras: SwimExtras = {},
): Promise<Swim & { readonly logged: string[] }> {
  const logged: string[] = [];
  const logger = { log: (level: string, message: string) => void logged.push(`${level} ${message}`) };
  const swim = await startSwim(options, { logger, ...extras });
  onTestFinished(() => swim.stop());
  return Object.assign(swim, { logged });
}

describe('startSwim', () => {
  it('stops when its signal fires, and does not start after that', async () => {
    const controller = new AbortController();
    const { signal } = controller;
    const swim = await start({ name: 'a', signal });
    const datacenter = await startDatacenter({ name: 'a', datacenter: 'east', signal });
    const ends = [swim, datacenter.wan].map((member) => member.events().next());
    controller.abort();
    expect(await Promise.all(ends)).toMatchObject([{ done: true }, { done: true }]);
    await expect(startSwim({ name: 'a', signal })).rejects.toMatchObject({ code: 'SWIM_ABORTED' });
    await expect(swim.ping('a', { signal })).rejects.toMatchObject({ code: 'SWIM_ABORTED' });
    await expect(startSwim(undefined as never)).rejects.toMatchObject({ code: 'SWIM_ARGUMENT_INVALID' });
  });

  it('records its steps without the gossip key, and serves them until it stops', async () => {
    const a = await start({ name: 'a', gossipKeys: [oldKey], inspect: true });
    await (await start({ name: 'b', gossipKeys: [oldKey] })).join(at(a));
    expect(a.inspectUrl).toMatch(/^http:\/\/127\.0\.0\.1:/);
    await a.changePoolKey('install', newKey);
    await a.stop();
    expect(a.inspectUrl).toBeNull();
    const trace = await a.dumpTrace();
    expect(JSON.stringify(decodeTrace(trace).records)).toContain('"machine":"swim.member"');
    // Each key repeats one byte, so its base64 is the same at any offset within a message.
    for (const key of [oldKey, newKey]) expect(trace).not.toContain(key.slice(8, 32));
    expect(await a.dumpTrace(undefined, { values: true })).toContain(newKey.slice(8, 32));
  });

  it('aborts a join that waits for an earlier one', async () => {
    const config = { name: 'a' };
    const a = await Swim.start(config, { ...swimPorts(config), resolver: { resolve: () => undefined } });
    const first = rejection(a.join('hangs.test:1'));
    const controller = new AbortController();
    const second = rejection(a.join('hangs.test:2', controller));
    controller.abort();
    expect(await second).toMatchObject({ code: 'SWIM_ABORTED' });
    await a.stop();
    expect(await first).toMatchObject({ code: 'SWIM_STOPPED' });
  });
});

describe('changePoolKey names as silent', () => {
  const quick = {
    gossipKeys: [oldKey],
    keyring: { acceptRemote: true },
    probePeriodMs: 100,
    pingTimeoutMs: 50,
    gossipPeriodMs: 20,
  };

  it.each([
    [
      'Suspect',
      { suspicionMult: 100, suspicionMaxMult: 100, suspectTimeoutMs: 600_000, suspicionConfirmations: 0 },
    ],
    ['Dead', {}],
    ['reaped', { gossipToTheDeadMs: 0, reapAfterMs: 0 }],
  ])('a member that is %s', async (state, options) => {
    const [a, b] = [await start({ name: 'a', ...quick, ...options }), await start({ name: 'b', ...quick })];
    await b.join(at(a));
    await b.stop();
    await until(() => (a.members()[1]?.state ?? 'reaped') === state);
    expect(await a.changePoolKey('install', newKey)).toEqual({ changed: ['a'], refused: [], silent: ['b'] });
  });

  it('a member that it knew before a restart, until that is forgotten, but not one that left', async () => {
    const dataDir = mkdtempSync(join(tmpdir(), 'swim-keys-'));
    onTestFinished(() => rmSync(dataDir, { recursive: true }));
    const options = { name: 'a', ...quick, dataDir };
    const [a, b, c] = [
      await start(options),
      await start({ name: 'b', ...quick }),
      await start({ name: 'c', ...quick }),
    ];
    await c.join(at(a));
    await c.leave();
    await until(() => a.members()[1]?.state === 'Left');
    expect((await a.changePoolKey('install', newKey)).silent).toEqual([]);
    await b.join(at(a));
    await Promise.all([a.stop(), b.stop()]);
    const restarted = await start(options);
    expect((await restarted.changePoolKey('use', newKey)).silent).toEqual(['b']);
    restarted.forget('b');
    await restarted.stop();
    expect((await (await start(options)).changePoolKey('remove', oldKey)).silent).toEqual([]);
  });
});

describe('the log reports', () => {
  it('listeners, query handlers and stores that reject, and the member continues', async () => {
    const peers = { load: rejects, store: rejects };
    const [a, b] = [await start({ name: 'a' }, { peers }), await start({ name: 'b' })];
    a.onEvent(rejects);
    a.onQuery('fails', rejects);
    a.onQuery('large', () => new Uint8Array(2000));
    await b.join(at(a));
    for (const name of ['fails', 'large']) a.query(name);
    const expected = [
      'error event listener threw',
      'error query handler threw',
      'responseBytesMax',
      'stored member list',
      'persist the member list',
    ];
    await until(() => expected.every((text) => a.logged.some((line) => line.includes(text))));
    expect(a.members()).toHaveLength(2);
  });

  it('a delegate that rejects', async () => {
    const a = await start(
      { name: 'a' },
      { delegate: { localState: rejects, mergeRemoteState: rejects, onUserMessage: rejects } },
    );
    const b = await start({ name: 'b' }, { delegate: { localState: () => Uint8Array.of(1) } });
    await b.join(at(a));
    b.sendTo(a.self.address, 'hello');
    await until(() => a.logged.includes('error onUserMessage hook threw'));
    expect(a.logged).toEqual(
      expect.arrayContaining(['error localState hook threw', 'error mergeRemoteState hook threw']),
    );
  });

  it.each(['admits', 'admitsMerge'])('an async %s hook, which admits no member', async (hook) => {
    const a = await start({ name: 'a' }, { admission: { [hook]: () => Promise.resolve(false) } });
    await rejection((await start({ name: 'b' })).join(at(a)));
    expect(a.members()).toHaveLength(1);
    expect(a.logged).toContain(`error ${hook} hook threw`);
  });

  it('a quorum channel and listener that reject', async () => {
    const a = await start({ name: 'a' });
    const logged = new Set<string>();
    const ports = {
      clock: systemClock,
      boot: '1',
      owner: { standDown: rejects },
      roster: fixedRoster(['a', 'b']),
      channel: { send: rejects, onMessage: () => undefined },
      logger: { log: (_level: string, message: string) => void logged.add(message) },
    };
    a.quorum({}, ports);
    await until(() => logged.has('quorum channel threw'));
    const alone = new QuorumEngine(parseQuorumConfig({ name: 'a' }), {
      ...ports,
      roster: fixedRoster(['a']),
    });
    onTestFinished(() => alone.stop());
    alone.onEvent(rejects);
    alone.start();
    await until(() => logged.has('event listener threw'));
    expect(logged).not.toContain('quorum stopped because of an internal error');
  });

  it('a peer with another key, a full member table, and metadata over the limit', async () => {
    const gossipKeys = [oldKey];
    const a = await start({ name: 'a', gossipKeys, membersMax: 2, metadata: { ownerBytesMax: 1024 } });
    const b = await start({ name: 'b', gossipKeys });
    await b.join(at(a));
    b.metadata.set('large', new Uint8Array(2000));
    await rejection((await start({ name: 'c', gossipKeys })).join(at(a)));
    await rejection((await start({ name: 'd', gossipKeys: [newKey] })).join(at(a)));
    const expected = ['gossip key mismatch', 'membersMax', 'ownerBytesMax'];
    await until(() =>
      expected.every((text) => a.logged.some((line) => line.startsWith('warn') && line.includes(text))),
    );
    expect(a.metadata.get('large', 'b')).toBeUndefined();
  });
});
