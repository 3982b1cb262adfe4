// Replicas that cannot be trusted, in an idle cluster: whole nodes in virtual time, with scripted checksums.
import { World } from '@cluster/sim';
import type { ReplicaChecksums } from '@cluster/transactions';
import { KvDatabase } from '@cluster/transactions/testing';
import { expect, it } from 'vitest';
import { simulatedManager } from '../../../src/simulated.ts';

const voters = ['a', 'b', 'c'];
const raft = { heartbeatMs: 200, electionTimeoutMinMs: 600, electionTimeoutMaxMs: 1000 };
const writeBackup = async (_path: string, chunks: AsyncIterable<Uint8Array>): Promise<void> => {
  for await (const chunk of chunks) expect(chunk).toBeInstanceOf(Uint8Array);
};
const codesOf = (calls: readonly Promise<unknown>[]): Promise<string[]> =>
  Promise.all(
    calls.map((call) =>
      call.then(
        () => 'ok',
        (error: { code: string }) => error.code,
      ),
    ),
  );

interface Script {
  /** The checksums of the parts of the data; `[1, 1]` is right. */
  parts?: readonly number[];
  isUnverified?: boolean;
}

async function started(scripts: Readonly<Record<string, Script>>, running = voters) {
  const world = new World({ seed: 7 });
  const managers = new Map<string, ReturnType<typeof simulatedManager>>();
  const [verdicts, errors]: [string[], string[]] = [[], []];
  for (const name of running)
    world.spawn(name, (ports) => {
      const script = scripts[name] ?? {};
      const settle = (verdict: string): void => {
        verdicts.push(`${name} ${verdict}`);
        Object.assign(script, { parts: [1, 1], isUnverified: false });
      };
      const checksums: ReplicaChecksums = {
        of: () => null,
        onMismatch: () => () => undefined,
        sample: async (cursor) => ({ checksum: script.parts?.[cursor.length] ?? 1, next: cursor ? '' : 'x' }),
        isUnverified: () => script.isUnverified === true,
        markCorrupt: () => settle('repaired'),
        accept: () => settle('accepted'),
      };
      const logger = {
        log: (level: string) => {
          if (level === 'error') errors.push(name);
        },
      };
      const database = Object.assign(new KvDatabase(), { checksums });
      managers.set(
        name,
        simulatedManager({ ...ports, logger }, { config: { raft, voters }, database, writeBackup }),
      );
      return {};
    });
  const all = [...managers.values()];
  await world.settle(Promise.all(all.map((manager) => manager.start())));
  await world.settle(Promise.all(all.slice(1).map((one) => one.joinCluster(`${world.addressOf('a')}:7946`))));
  const ready = async (): Promise<boolean[]> =>
    (await Promise.all(all.map((manager) => manager.healthCheck()))).map((report) => report.ready);
  return { world, verdicts, errors, ready, manager: all[0]! };
}

it.each(voters)(
  'without any write, a majority detects that the last rows of %s have diverged',
  async (wrong) => {
    const { world, verdicts } = await started({ [wrong]: { parts: [1, 2] } });
    await world.pass(24_000);
    expect(verdicts).toEqual([`${wrong} repaired`]);
  },
);

it('replicas without a majority are not ready and log once a minute, until they agree again', async () => {
  const b = { parts: [2, 1] };
  const { world, verdicts, errors, ready } = await started({ b, c: { parts: [3, 1] } });
  await world.pass(35_000);
  expect([await ready(), verdicts, errors.toSorted()]).toEqual([[false, false, false], [], voters]);
  b.parts = [1, 1];
  await world.pass(20_000);
  expect([await ready(), verdicts]).toEqual([[true, true, true], ['c repaired']]);
});

it('an unverified replica is replaced if a voter is healthy', async () => {
  const { world, verdicts } = await started({ a: { isUnverified: true }, b: { isUnverified: true } });
  await world.pass(4000);
  expect(verdicts.toSorted()).toEqual(['a repaired', 'b repaired']);
});

it('if every replica is unverified, the cluster accepts one and becomes ready', async () => {
  const { world, verdicts, ready } = await started(
    Object.fromEntries(voters.map((id) => [id, { isUnverified: true }])),
  );
  await world.pass(4000);
  expect(verdicts[0]).toMatch(/accepted$/);
  expect(await ready()).toEqual([true, true, true]);
});

it('unverified replicas return no results while a voter that is down may have healthy data', async () => {
  const { world, verdicts, manager } = await started(
    { a: { isUnverified: true }, b: { isUnverified: true } },
    ['a', 'b'],
  );
  const outcomes = async (): Promise<string[]> => {
    const calls = [
      manager.query('GET key', { consistency: 'stale' }),
      manager.query('GET key', { consistency: 'linearizable' }),
      manager.read('GET key'),
      manager.query('ADD key 1'),
      manager.backup('file'),
    ];
    return world.settle(codesOf(calls));
  };
  await world.pass(10_000);
  expect(manager.leadership.status().leaderId).not.toBeNull();
  expect([await outcomes(), verdicts]).toEqual([
    [
      'MANAGER_QUERY_TIMEOUT',
      'MANAGER_QUERY_TIMEOUT',
      'MANAGER_REPLICA_BEHIND',
      'MANAGER_REPLICA_BEHIND',
      'MANAGER_BACKUP_FAILED',
    ],
    [],
  ]);
  await world.pass(15_000);
  expect(await outcomes()).toEqual(Array(5).fill('ok'));
});

it('stop() ends the calls that wait for the verdict on a replica', async () => {
  const { world, manager } = await started({ a: { isUnverified: true }, b: { isUnverified: true } }, [
    'a',
    'b',
  ]);
  await world.pass(10_000);
  const options = { timeoutMs: 600_000 };
  const calls = codesOf([manager.read('GET key', options), manager.query('ADD key 1', options)]);
  await world.pass(1000);
  await world.settle(manager.stop());
  expect(await world.settle(calls)).toEqual(['MANAGER_REPLICA_BEHIND', 'MANAGER_REPLICA_BEHIND']);
  expect(world.nowMs).toBeLessThan(30_000);
});
