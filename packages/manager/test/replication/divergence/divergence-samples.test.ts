import { expect, it } from 'vitest';
import { DivergenceSamples } from '../../../src/replication/divergence/divergence-samples.ts';

it.each([
  ['a block of the Raft log', 7],
  ['a full comparison', 2 ** 43 + 9000],
  ['a full comparison after a restore has raised the index', 2 ** 43 + 2 ** 51],
])('the vote on %s uses the checksum of the database', (_, block) => {
  const checksums = {
    of: (asked: number) => (asked === block ? 42 : null),
    onMismatch: () => () => {},
    markCorrupt: () => {},
  };
  const samples = new DivergenceSamples({
    nodeId: 'a',
    checksums,
    log: () => null,
    request: async () => null,
    onMismatch: () => {},
  });
  expect([samples.of(block), samples.of(block + 1)]).toEqual([42, null]);
});
