// Replicas that cannot be trusted, in an idle cluster: whole nodes in virtual time, with scripted checksums.
import { World } from '@cluster/sim';
import type { ReplicaChecksums } from '@cluster/transactions';
import { KvDatabase } from '@cluster/transactions/testing';
import { expect, it } from 'vitest';
import { simulatedManager } from '../../src/simulated.ts';

const voters = ['a', 'b', 'c'];
const raft = { heartbeatMs: 200, electionTimeoutMinMs: 600, electionTimeoutMaxMs: 1000 };

interface Script {
  /** The checksums of the parts of the data; `[1, 1]` is right. */
  parts?: readonly number[];
  isUnverified?: boolean;
}

async function started(scripts: Readonly<Record<string, Script>>) {
  const world = new World({ seed: 7 });
  const managers = new Map<string, ReturnType<typeof simulatedManager>>();
  const [verdicts, errors]: [string[], string[]] = [[], []];
  for (const name of voters)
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
      const logger = { log: (level: string) => void (level === 'error' && errors.push(name)) };
      const database = Object.assign(new KvDatabase(), { checksums });
      managers.set(name, simulatedManager({ ...ports, logger }, { config: { raft, voters }, database }));
      return {};
    });
  const all = [...managers.values()];
  await world.settle(Promise.all(all.map((manager) => manager.start())));
  await world.settle(Promise.all(all.slice(1).map((one) => one.joinCluster(`${world.addressOf('a')}:7946`))));
  const ready = async (): Promise<boolean[]> =>
    (await Promise.all(all.map((manager) => manager.healthCheck()))).map((report) => report.ready);
  return { world, verdicts, errors, ready };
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
