/** Cached results beyond the limits of a backup's chunk and of a snapshot's header: on real files. */
import { mkdtempSync, rmSync } from 'node:fs';
import { writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { buffer } from 'node:stream/consumers';
import { fileDisk } from '@cluster/core/node';
import { toPromise } from '@cluster/core/support';
import { expect, it, onTestFinished } from 'vitest';
import { SnapshotFiles } from '../src/index.ts';
import { restoreBackup, startRaft, verifyBackup } from '../src/node.ts';
import { snapshotInBackup } from '../src/node/backup-reader.ts';
import { metaAt } from './support/snapshot-conformance.ts';

const result = new Uint8Array(5 * 2 ** 20).fill(7);
const wait = { timeoutMs: 300_000 };

function temporaryDirectory(): string {
  const directory = mkdtempSync(join(tmpdir(), 'large-results-'));
  onTestFinished(() => rmSync(directory, { recursive: true }));
  return directory;
}

it.each([60, 210])('backs up and restores %i results of 5 MiB', { timeout: 600_000 }, async (count) => {
  const directory = temporaryDirectory();
  let applied = 0;
  const stateMachine = {
    apply: () => (applied++, result),
    snapshot: () => Uint8Array.of(applied),
    restore: ([stored = 0]: Uint8Array) => (applied = stored),
  };
  const nodeIn = (name: string) => ({ nodeId: 'a', voters: ['a'], dataDir: join(directory, name) });
  const channel = { send: () => undefined, onMessage: () => undefined };
  const first = await startRaft({ ...nodeIn('first'), channel, stateMachine });
  const clientId = await first.openSession(wait);
  for (let sequence = 1; sequence <= count; sequence++)
    await first.propose(Uint8Array.of(1), { ...wait, session: { clientId, sequence } });
  const file = join(directory, 'backup');
  await writeFile(file, await first.backup());
  await first.stop();

  expect(await verifyBackup(file)).toHaveLength(1);
  expect([...(await buffer(snapshotInBackup(file)))]).toEqual([count]);
  await restoreBackup(file, nodeIn('second'));
  applied = 0;
  const second = await startRaft({ ...nodeIn('second'), channel, stateMachine });
  onTestFinished(() => second.stop());
  const retried = await second.propose(Uint8Array.of(1), { ...wait, session: { clientId, sequence: count } });
  expect([Buffer.compare(retried.result, result), applied]).toEqual([0, count]);
});

it(
  'stores more than 1 GiB of results for a log that is compacted without a snapshot',
  { timeout: 600_000 },
  async () => {
    const files = new SnapshotFiles({ disk: fileDisk(temporaryDirectory()) });
    const results = Array.from({ length: 210 }, (_, at) => ({ sequence: at + 1, result }));
    await toPromise((done) => files.recover(0, done));
    await toPromise<void>((done) =>
      files.saveMeta(
        0,
        { ...metaAt(9), stateIndex: 8, sessions: [{ clientId: 1, lastIndex: 5, results }] },
        done,
      ),
    );
    const meta = await toPromise<Parameters<SnapshotFiles['saveMeta']>[1] | null>((done) =>
      files.recoverMeta(0, done),
    );
    expect([meta?.stateIndex, meta?.sessions[0]?.results.length]).toEqual([8, 210]);
  },
);
