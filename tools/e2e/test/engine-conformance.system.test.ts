import { copyFileSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { checkConformance } from '@cluster/manager/conformance';
import { EngineStateMachine, type MetadataChange } from '@cluster/raft/node';
import { describe, expect, onTestFinished, test } from 'vitest';
import { type LmdbEngine, openLmdb } from './lmdb-engine.ts';
import { installPacked } from './testing.ts';

const docs = join(import.meta.dirname, '../../../docs');

test('the LevelDB example passes the test in the guide, with the packed packages', async () => {
  const packages = 'balancer core health leases manager raft sessions swim transactions transport'.split(' ');
  const project = await installPacked(packages, ['classic-level']);
  onTestFinished(() => project.remove());
  const [, code = ''] = /```js\n(.*?)```/s.exec(readFileSync(join(docs, 'guides/conformance.md'), 'utf8'))!;
  copyFileSync(join(docs, 'examples/leveldb/leveldb.ts'), join(project.directory, 'leveldb.ts'));
  writeFileSync(join(project.directory, 'test.ts'), code);
  expect(await project.run('test.ts')).toMatch(/ pass 1\b/);
});

type Bug = (engine: LmdbEngine) => Partial<LmdbEngine>;

/** @returns the message of the failure, and the number of engines that were left open. */
async function checkLmdb(bug?: Bug) {
  let leftOpen = 0;
  const open = (path: string): LmdbEngine => {
    const engine = openLmdb(path);
    const changed = { ...engine, ...bug?.(engine) };
    leftOpen++;
    return { ...changed, close: () => Promise.resolve(changed.close()).then(() => leftOpen--) };
  };
  const failure = await checkConformance({
    open: (dir) => {
      const stateMachine = new EngineStateMachine({ dir, open });
      return { stateMachine, read: () => stateMachine.read(({ data }) => [...data.getRange()]) };
    },
    write: (n) => (n % 7 === 6 ? `key-${n % 50}` : `key-${n % 50} größe-${n}`),
  }).catch(String);
  return { failure, leftOpen };
}

const storingOnly =
  (isStored: (change: MetadataChange) => boolean): Bug =>
  (engine) => ({
    apply: (batch) =>
      engine.apply({ ...batch, complete: (results) => batch.complete(results).filter(isStored) }),
  });

describe('an engine on LMDB', () => {
  test('passes', async () => {
    expect(await checkLmdb()).toEqual({ failure: undefined, leftOpen: 0 });
  });

  test.each<[string, string, Bug]>([
    [
      'keeps keys on install',
      'install-replaces',
      ({ data, meta }) => ({
        async install(batches) {
          await meta.clearAsync();
          for await (const records of batches)
            await Promise.all(records.map(([key, value]) => data.put(key, value)));
        },
      }),
    ],
    ['stores no metadata', 'engine-metadata', storingOnly(() => false)],
    ['never deletes metadata', 'engine-metadata', storingOnly(([, value]) => value !== null)],
    [
      'loses its metadata when it closes',
      'engine-metadata',
      (engine) => ({ close: () => engine.meta.clearAsync().then(() => engine.close()) }),
    ],
    [
      'takes no point-in-time snapshot',
      'snapshot-isolation',
      ({ data }) => ({
        *snapshot() {
          for (const key of Array.from(data.getKeys())) yield [key, data.get(key) ?? ''];
        },
      }),
    ],
  ])('fails if it %s', async (_, rule, bug) => {
    expect(await checkLmdb(bug)).toEqual({ failure: expect.stringContaining(`Rule "${rule}"`), leftOpen: 0 });
  });
});
