import { existsSync } from 'node:fs';
import { mkdtemp, open, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { toPromise } from '@cluster/core/support';
import type { DatabaseHost } from '@cluster/transactions';
import { expect, it, onTestFinished } from 'vitest';
import { sqlite } from '../src/node.ts';
import { MainDescriptor } from '../src/node/files/main-descriptor.ts';
import { systemPorts } from '../src/node/system-ports.ts';

it('a deleted replica frees its file, and a late read does not create it again', async () => {
  const dir = await mkdtemp(join(tmpdir(), 'deleted-'));
  onTestFinished(() => rm(dir, { recursive: true, force: true }));
  const database = sqlite({ dir, worker: null });
  let isHosted = true;
  const host = { manager: {}, channel: { serve: () => undefined }, mayOpenFiles: () => isHosted };
  database.attachShard(host as unknown as DatabaseHost);
  await toPromise((done) => database.stateMachine.restore(done));
  // As a connection that has not been garbage collected yet.
  (await MainDescriptor.open(join(dir, 'data.db'), systemPorts(null).files)).keepFor(database);
  isHosted = false;
  await database.released();
  const file = await open(join(dir, 'data.db'));
  onTestFinished(() => file.close());
  await rm(dir, { recursive: true });
  expect((await file.stat()).size).toBeGreaterThan(0);
  await database.deleted();
  expect((await file.stat()).size).toBe(0);
  await expect(database.read('SELECT 1')).rejects.toThrow('it is closed');
  expect(existsSync(dir)).toBe(false);
});
