import { describe, expect, expectTypeOf, it } from 'vitest';
import { parseManagerConfig } from '../../src/base/config.ts';
import { withIndex } from '../../src/data/queries/options.ts';
import { type ClusterClient, ClusterError, type ClusterNetworkManager } from '../../src/node.ts';
import { checkSections } from '../../src/wiring/config-sections.ts';

describe('an undefined setting of a section', () => {
  it.each([0, 1000])('equals an absent one, with stallToleranceMs %i', (stallToleranceMs) => {
    const sections = {
      raft: { proposalTimeoutMs: undefined, commandBytesMax: undefined },
      swim: { label: undefined, nameConflict: undefined },
      messaging: { ackDelayMs: undefined, dialTimeoutMs: undefined },
    };
    const configOf = (given: object): unknown =>
      checkSections(parseManagerConfig({ nodeId: 'a', stallToleranceMs, ...given }));
    expect(configOf(sections)).toStrictEqual(configOf({}));
  });
});

describe('the index of a query', () => {
  it('is a number, unless the call names a weaker consistency', () => {
    const indexesOf = async (node: ClusterNetworkManager, client: ClusterClient) =>
      [
        (await node.query('')).index,
        (await node.query<{ id: number }>('', { rows: 'objects', signal: undefined })).index,
        (await client.query('', { params: [1], minIndex: 1 })).index,
        (await client.query('', { rows: 'objects' })).index,
        (await node.query('', { consistency: 'stale' })).index,
        (await client.query('', { consistency: 'stale', rows: 'objects' })).index,
      ] as const;
    expectTypeOf(indexesOf).returns.resolves.toEqualTypeOf<
      readonly [number, number, number, number, number | null, number | null]
    >();
  });

  it('is 0 if a Query handler has omitted it', () => {
    const result = {
      columns: [],
      rows: [],
      rowsAffected: 1,
      lastInsertRowid: null,
      nodeId: 'a',
      index: null,
    };
    expect(withIndex({}, result).index).toBe(0);
    expect(withIndex({}, { ...result, index: 7 }).index).toBe(7);
    expect(withIndex({ consistency: 'stale' }, result).index).toBeNull();
  });
});

it("the manager's ClusterError has the codes of SQLite, and a misspelt one does not compile", () => {
  const error: unknown = new ClusterError({ code: 'SQL_REJECTED', fault: 'caller', message: '', advice: '' });
  expect(ClusterError.is(error) && error.code === 'SQL_REJECTED').toBe(true);
  // @ts-expect-error It is misspelt.
  expect(ClusterError.is(error) && error.code === 'SQL_REJETCED').toBe(false);
});
