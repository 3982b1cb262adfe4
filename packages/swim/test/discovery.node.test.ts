import { type ClusterError, formatAddress } from '@cluster/core';
import { rejection, until } from '@cluster/sim/testing';
import { describe, expect, it, onTestFinished } from 'vitest';
import { memberDirectory, type Swim, syncEndpoints, type SyncEndpointsOptions } from '../src/index.ts';
import { startSwim, type SwimOptions } from '../src/node.ts';

async function start(options: SwimOptions): Promise<Swim> {
  const swim = await startSwim(options);
  onTestFinished(() => swim.stop());
  return swim;
}

async function freeAddress(): Promise<string> {
  await using swim = await startSwim({ nodeId: 'placeholder' });
  return formatAddress(swim.self.address);
}

describe('joining', () => {
  it('retries in the background until the seed has started', async () => {
    const seed = await freeAddress();
    const logged: string[] = [];
    const log = (_level: string, message: string): void => void logged.push(message);
    const bob = await start({ nodeId: 'bob', join: [seed], logger: { log } });
    const carl = await start({ nodeId: 'carl' });
    const joined = carl.join(seed, { retry: true });
    await until(() => logged.includes('cannot join any seed; retrying'));
    await start({ nodeId: 'ann', bind: seed, join: seed });
    expect(await joined).toBe(1);
    await until(() => bob.alive().length === 3);
  });

  it('stops retrying on abort, leave() and stop()', async () => {
    const seed = await freeAddress();
    const [ann, bob] = [await start({ nodeId: 'ann' }), await start({ nodeId: 'bob' })];
    const controller = new AbortController();
    const codes = [
      ann.join(seed, { retry: true, signal: controller.signal }),
      ann.join(seed, { retry: true }),
      bob.join(seed, { retry: true }),
    ].map(async (joining) => ((await rejection(joining)) as ClusterError).code);
    await rejection(ann.join(seed));
    await rejection(bob.join(seed));
    controller.abort();
    await codes[0];
    await Promise.all([ann.leave(), bob.stop()]);
    expect(await Promise.all(codes)).toEqual([
      expect.stringMatching(/ABORTED$/),
      'SWIM_LEFT',
      expect.stringMatching(/^SWIM_(NOT_RUNNING|STOPPED)$/),
    ]);
  });

  it('rejects invalid seeds and two different names before it starts', async () => {
    expect(await rejection(startSwim({ nodeId: 'a', join: 'no port' }))).toMatchObject({
      code: 'SWIM_SEED_INVALID',
    });
    expect(await rejection(startSwim({ nodeId: 'a', join: 5 as never }))).toMatchObject({
      code: 'SWIM_ARGUMENT_INVALID',
    });
    expect(await rejection(startSwim({ nodeId: 'a', name: 'b' }))).toMatchObject({
      code: 'SWIM_CONFIG_INVALID',
    });
  });
});

it('provides the members as a directory and as endpoints', async () => {
  const ann = await start({ nodeId: 'ann', tags: { rpc: '7001' } });
  const directory = memberDirectory(ann, 'rpc');
  const lists: (readonly string[])[] = [];
  const unsubscribe = syncEndpoints(ann, 'rpc', { setEndpoints: (list) => lists.push(list) });
  const bob = await start({ nodeId: 'bob', join: ann.self.address, tags: { rpc: '[::1]:7002' } });
  const carl = await start({ nodeId: 'carl', join: ann.self.address });
  await until(() => ann.alive().length === 3);
  expect(['ann', 'bob', 'carl', 'dora'].map((name) => directory.lookup(name))).toEqual([
    { host: '127.0.0.1', port: 7001 },
    { host: '::1', port: 7002 },
    undefined,
    undefined,
  ]);
  carl.setTags({ rpc: 'http://carl' });
  await until(() => lists.length === 3);
  expect(directory.lookup('carl')).toBeUndefined();
  void bob.leave().catch(() => undefined);
  await until(() => lists.length === 4);
  unsubscribe();
  ann.setTags({});
  expect(lists).toEqual([
    ['127.0.0.1:7001'],
    ['127.0.0.1:7001', '[::1]:7002'],
    ['127.0.0.1:7001', '[::1]:7002', 'http://carl'],
    ['127.0.0.1:7001', 'http://carl'],
  ]);
});

it('lists members by name, and without itself', async () => {
  const ann = await start({ nodeId: 'ann', tags: { rpc: '7001' } });
  const listsOf = (options: SyncEndpointsOptions): (readonly string[])[] => {
    const lists: (readonly string[])[] = [];
    syncEndpoints(ann, 'rpc', { setEndpoints: (list) => lists.push(list) }, options);
    return lists;
  };
  const names = listsOf({ names: true });
  const otherNames = listsOf({ names: true, excludeSelf: true });
  const otherAddresses = listsOf({ excludeSelf: true });
  const bob = await start({ nodeId: 'bob', join: ann.self.address, tags: { rpc: '7002' } });
  await start({ nodeId: 'carl', join: ann.self.address });
  await until(() => ann.alive().length === 3);
  bob.setTags({ rpc: '7003' });
  await until(() => otherAddresses.length === 3);
  bob.setTags({});
  await until(() => otherAddresses.length === 4);
  expect(names).toEqual([['ann'], ['ann', 'bob'], ['ann']]);
  expect(otherNames).toEqual([[], ['bob'], []]);
  expect(otherAddresses).toEqual([[], ['127.0.0.1:7002'], ['127.0.0.1:7003'], []]);
  for (const options of [{ name: true }, { names: 'yes' }, 'names'])
    expect(() => listsOf(options as never)).toThrow(
      expect.objectContaining({ code: 'SWIM_ARGUMENT_INVALID' }),
    );
});
