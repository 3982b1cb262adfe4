import { existsSync } from 'node:fs';
import { KvDatabase } from '@cluster/transactions/testing';
import { describe, expect, test } from 'vitest';
import { engineDatabase } from '../../src/node.ts';
import { checkConformance, type ConformanceFixture } from '../../src/node/conformance/index.ts';
import { type Bug, engineFixture, portFixture, simpleFixture } from './conformance-fixtures.ts';
import { type WatchedStore, watchedStore } from './watched-store.ts';

function watchedFixture(create: () => WatchedStore): ConformanceFixture {
  const engines = new Map<string, WatchedStore>();
  const open = (path: string) => engines.getOrInsertComputed(path, create);
  return {
    open: (dir) => ({ database: engineDatabase({ dir, open, classify: () => 'write' }), read: 'ALL' }),
    write: (n) => ({ statement: 'PUT', params: [`größe-${n % 50}`, n % 7 === 6 ? null : n] }),
    watch: ['kv'],
  };
}

const broken = (rule: string) => `Rule "${rule}" is broken`;

/** Rejects a write whose value is not a number. */
class StrictDatabase extends KvDatabase {
  override decodeResult(bytes: Uint8Array) {
    const result = super.decodeResult(bytes);
    if (Number.isNaN(result.rows[0]?.[0])) throw new Error('not a number');
    return result;
  }
}

describe('the conformance suite', () => {
  test.each<[string, ConformanceFixture]>([
    ['a simple state machine', simpleFixture()],
    ['a durable state machine', portFixture()],
    ['an engine with defaults in the positions of the signals', engineFixture()],
    ['an engine that reports its changes', watchedFixture(() => watchedStore())],
    [
      'a database without snapshots',
      {
        open: () => ({ database: new StrictDatabase(), read: 'GET x' }),
        write: (n) => `ADD x ${n}`,
        rejectedWrite: () => 'SET ignored word',
      },
    ],
  ])('passes %s', async (_, fixture) => {
    await expect(checkConformance(fixture)).resolves.toBeUndefined();
  });

  test.each<[Bug, string]>([
    ['merges on install', 'install-replaces'],
    ['drops sessions on install', 'install-sessions'],
    ['truncates its index to 32 bits', 'applied-index'],
    ['keeps only the last result', 'session-results'],
    ['ignores closed sessions', 'closed-sessions'],
    ['relies on chunk boundaries', 'snapshot-chunks'],
    ['reads the clock', 'determinism'],
    ['keeps the changes of a rejected write', 'rollback'],
    ['rolls back the whole batch', 'rollback'],
  ])('fails a durable state machine that %s, and closes it', async (bug, rule) => {
    const locks = new Set<string>();
    await expect(checkConformance(portFixture(bug, locks))).rejects.toThrow(broken(rule));
    expect([...locks]).toEqual([]);
  });

  test.each([
    ['snapshot', 'snapshot-contents'],
    ['install', 'install-replaces'],
  ] as const)('fails an engine whose %s mistakes the signal for its own parameter', async (method, rule) => {
    await expect(checkConformance(engineFixture(method))).rejects.toThrow(broken(rule));
  });

  test('fails an engine that does not report its deletes', async () => {
    const create = () =>
      watchedStore((changes) => changes.filter((change) => 'after' in change && change.after !== null));
    await expect(checkConformance(watchedFixture(create))).rejects.toThrow(broken('watch-changes'));
  });

  test('fails a fixture whose read() sees nothing, and removes its files', async () => {
    const [fixture, dirs] = [simpleFixture(), new Set<string>()];
    const open = async (dir: string) => {
      dirs.add(dir);
      return { ...(await fixture.open(dir)), read: () => 0 };
    };
    await expect(checkConformance({ ...fixture, open })).rejects.toThrow(broken('writes'));
    expect([...dirs].map(existsSync)).toEqual([false, false, false]);
  });

  test('times out if a call never completes', async () => {
    const stateMachine = { restore: (_done: unknown) => {}, apply: (_batch: unknown, _done: unknown) => {} };
    const fixture = { open: () => ({ stateMachine, read: () => 0 }), write: String, stepTimeoutMs: 1000 };
    await expect(checkConformance(fixture)).rejects.toThrow(/"lifecycle".*timed out after 1000 ms/);
  });

  test.each([
    ['fixture', undefined],
    ['fixture.setUp', { ...simpleFixture(), setUp: 'CREATE' }],
    ['fixture.open()', { ...simpleFixture(), open: () => new KvDatabase() }],
    ['fixture.write()', { ...simpleFixture(), write: () => 1 }],
  ])('names an invalid %s', async (name, fixture) => {
    await expect(checkConformance(fixture as never)).rejects.toMatchObject({
      code: 'MANAGER_ARGUMENT_INVALID',
      message: expect.stringContaining(name),
    });
  });
});
