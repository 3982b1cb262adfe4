/** What a program names reaches neither a redacted trace nor a live stream. */
import { inspect } from 'node:util';
import { decodeTrace, silentLogger, unpackPlain } from '@cluster/core';
import { ClusterNetworkManager } from '@cluster/manager/node';
import { expect, it } from 'vitest';

/** With the contents of checkpoints, and bytes as text. */
function readable(trace: string): string {
  const records = decodeTrace(trace).records.map((one) =>
    one.kind === 'checkpoint' ? unpackPlain(one.state) : null,
  );
  const bytes = Array.from(trace.matchAll(/"\$bytes":"([^"]*)"/g), ([, base64 = '']) => atob(base64));
  return [trace, ...bytes, inspect(records, { depth: null, maxArrayLength: null })].join('\n');
}

it('lock and job names, metadata keys, tags and error messages are redacted', async () => {
  await using node = await ClusterNetworkManager.create({
    metadata: { 'private tag': 'private tag value' },
    inspect: true,
    trace: { steps: 20_000 },
    logger: silentLogger,
  });
  await node.start();
  const live = (await fetch(node.inspectUrl as string)).text();

  await node.locks.acquire('private lock');
  await expect(node.locks.acquire('private lock', { timeoutMs: 20 })).rejects.toThrow('private lock');
  await node.locks.once('private job', 1, () => undefined);
  const singleton = node.locks.singleton('private singleton', () =>
    Promise.reject(new Error('private error')),
  );
  // Enough steps for a checkpoint that has the keys.
  for (let i = 0; i < 600; i++) node.metadata.set(`private key ${i % 3}`, String(i));
  const whole = async (): Promise<string> => node.dumpTrace(undefined, { values: true });
  await expect
    .poll(async () => (await whole()).includes('private error'), { timeout: 60_000, interval: 200 })
    .toBe(true);

  const names = ['tag', 'tag value', 'lock', 'job', 'singleton', 'error', 'key 0'];
  const text = readable(await whole());
  for (const name of names) expect(text).toContain(`private ${name}`);
  expect(readable(await node.dumpTrace()).match(/.{0,80}private.{0,40}/g)).toBeNull();
  await Promise.allSettled([node.stop(), singleton]);
  expect(await live).toContain('"type":"WANTED"');
  expect(readable(await live).match(/.{0,80}private.{0,40}/g)).toBeNull();
});
