// Each search replays a seed that is known to find its planted bug.
// @module-tag fixed-seeds
// The differential fuzzer finds each injected bug.
import { runFuzz } from '@cluster/fuzz';
import { Executor, LocalReplica, Speculation } from '@cluster/sql/internal';
import { afterEach, expect, it, vi } from 'vitest';
import { sqlDifferentialSingleTarget } from '../src/targets/sql-differential.ts';

afterEach(() => void vi.restoreAllMocks());

/** Calls the method with changed arguments. */
function intercept<Name extends string, Self extends Record<Name, (...args: never[]) => unknown>>(
  prototype: Self,
  name: Name,
  change: (self: Self, ...args: Parameters<Self[Name]>) => Parameters<Self[Name]>,
): void {
  const original = prototype[name];
  vi.spyOn(prototype as Record<string, (...args: never[]) => unknown>, name as string).mockImplementation(
    function (this: Self, ...args) {
      return original.apply(this, change(this, ...(args as Parameters<Self[Name]>)));
    },
  );
}

const bugs: Readonly<Record<string, () => unknown>> = {
  'ROLLBACK TO undoes nothing': () =>
    vi
      .spyOn(Executor.prototype, 'savepoint')
      .mockReturnValue({ ok: true, columns: [], rows: [], rowsAffected: 0, lastInsertRowid: null }),
  'OR FAIL keeps no rows': () =>
    vi.spyOn(Executor.prototype, 'continuesAfter').mockImplementation((_, { ok }) => ok),
  'a read transaction has no snapshot': () =>
    intercept(LocalReplica.prototype, 'read', (replica, ...args) => {
      replica.endSnapshot(args[0]);
      return args;
    }),
  'a write does not validate earlier reads': () =>
    intercept(Speculation.prototype, 'execute', (_, ...args) => {
      args[0] = { ...args[0], earlier: args[0].earlier.filter(({ step }) => step.kind !== 'sql') };
      return args;
    }),
  'a commit loses its last statement': () =>
    intercept(Executor.prototype, 'script', (_, ...args) => {
      if (args[0].precondition !== undefined) args[0] = { ...args[0], steps: args[0].steps.slice(0, -1) };
      return args;
    }),
};

it.each(Object.entries(bugs))(
  '%s',
  async (_, inject) => {
    inject();
    const options = { inputs: 2000, seed: 1, failuresMax: 1, inputMsMax: 50_000 };
    const { failures } = await runFuzz([sqlDifferentialSingleTarget], options);
    expect(failures[0]?.problem).toMatch(/^(?:we return|the final contents)/);
  },
  600_000,
);
