import { expect, test } from 'vitest';
import { checkConformance } from '../../src/node/conformance/index.ts';
import { type Bug, portFixture, simpleFixture } from './conformance-fixtures.ts';

test.each<[Bug, string]>([
  ['rejects an index above 32 bits', 'applied-index'],
  ['forgets session owners', 'open-sessions'],
  ['decodes each chunk as text', 'snapshot-chunks'],
  ['reads its snapshot lazily', 'snapshot-isolation'],
  ['omits a key from snapshots', 'snapshot-contents'],
  ['keeps its data without an index', 'restart'],
  ['reuses its result buffer', 'exactly-once'],
])('fails a durable state machine that %s', async (bug, rule) => {
  await expect(checkConformance(portFixture(bug))).rejects.toThrow(`Rule "${rule}"`);
});

test.each<[Bug, string]>([
  ['merges on install', 'install-replaces'],
  ['reads the clock', 'determinism'],
])('fails a simple state machine that %s', async (bug, rule) => {
  await expect(checkConformance(simpleFixture(bug))).rejects.toThrow(`Rule "${rule}"`);
});
