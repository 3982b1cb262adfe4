import { basename, join } from 'node:path';
import { expect, it } from 'vitest';
import { exportedMachines } from '../src/machines.ts';
import { behaviourTests } from '../src/mutation/behaviour-tests.ts';
import { workspaceRoot } from '../src/workspace.ts';

const root = workspaceRoot();

it.each([
  ['manager', 'manager.bootstrap', 'bootstrap'],
  ['manager', 'manager.autopilot', 'autopilot'],
  ['manager', 'manager.leaderBalance', 'leader-balance'],
  ['transactions', 'transactions.writeQueue', 'write-queue'],
  ['swim', 'swim.partition', 'quorum'],
])('mutants of %s/%s meet the world %s, and no night file', async (name, machine, world) => {
  const tests = await behaviourTests(root, name, machine);
  const worlds = tests.filter(({ isWorld }) => isWorld).map(({ file }) => basename(file));
  expect(worlds).toContainEqual(expect.stringMatching(`^${world}`));
  expect(worlds).not.toContainEqual(expect.stringMatching('^raft'));
  expect(tests.filter(({ file }) => file.includes('.night.'))).toEqual([]);
});

it('the worlds name only machines that exist', async () => {
  const { worldMachines } = (await import(join(root, 'tools/worlds/src/world-kinds.ts'))) as {
    worldMachines: ReadonlyMap<unknown, readonly string[]>;
  };
  const known = new Set(
    (await exportedMachines(root)).flatMap((one) => [one.package, `${one.package}/${one.machine.id}`]),
  );
  expect([...worldMachines.values()].flat().filter((name) => !known.has(name))).toEqual([]);
});
