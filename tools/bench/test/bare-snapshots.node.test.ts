import { existsSync, mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { raftConfigSchema, type StateImages } from '@cluster/raft';
import { crc32c } from '@cluster/raft/internal';
import { expect, it, onTestFinished } from 'vitest';
import { BareSnapshots } from '../src/raft/bare-snapshots.ts';

it('the complete baseline writes a snapshot when ours would', async () => {
  const folder = mkdtempSync(join(tmpdir(), 'bare-snapshots-'));
  onTestFinished(() => rmSync(folder, { recursive: true }));
  const path = join(folder, 'snapshot');
  const image = Uint8Array.of(1, 2, 3);
  const images: StateImages = {
    take: (done) => {
      const pieces = [image.subarray(1), image.subarray(0, 1)];
      done({
        ok: true,
        value: { next: (piece) => piece({ ok: true, value: pieces.pop() ?? null }), close: () => undefined },
      });
    },
    install: () => undefined,
  };
  const snapshots = new BareSnapshots(images, path);
  const isWrittenAfter = async (puts: number, bytes: number): Promise<boolean> => {
    rmSync(path, { force: true });
    await snapshots.applied(puts, bytes);
    return existsSync(path);
  };
  const { snapshotEntries } = raftConfigSchema.parse({ nodeId: 'a', voters: ['a'] });
  expect(await isWrittenAfter(snapshotEntries - 1, 100)).toBe(false);
  expect(await isWrittenAfter(1, 1)).toBe(true);
  const crc = new Uint8Array(Uint32Array.of(crc32c(image)).buffer);
  expect([...readFileSync(path)]).toEqual([...image, ...crc]);
  expect(await isWrittenAfter(snapshotEntries, 4 * image.length - 1)).toBe(false);
  expect(await isWrittenAfter(1, 1)).toBe(true);
});
