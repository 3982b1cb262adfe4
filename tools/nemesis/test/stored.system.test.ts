/** What each release stored opens whole with the current code. */
import { execFileSync } from 'node:child_process';
import { mkdtempSync, readFileSync, rmSync, statSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { decodeTrace } from '@cluster/core';
import type { ClusterNetworkManager } from '@cluster/manager/node';
import { restoreBackup } from '@cluster/raft/node';
import { encode } from '@cluster/sim/testing';
import { afterAll, beforeAll, expect, it, onTestFinished, vi } from 'vitest';
import { currentPackages, type Packages, type Release, releases } from './released.ts';
import * as fixture from './stored/fixture.ts';

const { insert, patiently, voters } = fixture;
let root: string;
let packages: Packages;

beforeAll(async () => {
  root = mkdtempSync(join(tmpdir(), 'stored-'));
  packages = await currentPackages(root);
});
afterAll(() => rmSync(root, { recursive: true, force: true }));

function unpack(release: Release) {
  const directory = mkdtempSync(join(root, 'fixture-'));
  execFileSync('tar', ['-xzf', fixture.archiveOf(release), '-C', directory]);
  return {
    directory,
    facts: JSON.parse(readFileSync(join(directory, 'facts.json'), 'utf8')) as fixture.Facts,
    recordedMs: Math.floor(statSync(join(directory, 'facts.json')).mtimeMs),
  };
}

async function start(release: Release, directory: string) {
  const nodes = await fixture.startNodes(packages, release, directory);
  for (const { manager } of nodes) onTestFinished(() => manager.stop());
  await fixture.joinNodes(nodes);
  return nodes as [fixture.Node, ...fixture.Node[]];
}

/** A retry of a write or a job of the release is not applied again, and fencing tokens keep rising. */
async function expectExactlyOnce(
  manager: ClusterNetworkManager,
  facts: fixture.Facts,
  recordedMs: number,
): Promise<void> {
  const { numberedWrite, keyedRows, fencingToken } = facts;
  if (numberedWrite === undefined) return;
  const session = { clientId: numberedWrite.clientId, sequence: 1 };
  const numbered = { params: ['numbered'], session, ...patiently };
  expect((await manager.query(insert, numbered)).rows).toEqual(numberedWrite.rows);
  if (fencingToken === undefined) return;
  const keyed = { params: ['keyed'], idempotencyKey: 'order 7', ...patiently };
  // A key expires after 24 hours, so the retry is made an hour after the recording.
  const now = vi.spyOn(Date, 'now').mockReturnValue(recordedMs + 3_600_000);
  const retried = await manager.query(insert, keyed).finally(() => now.mockRestore());
  expect(retried.rows).toEqual(keyedRows);
  expect(await manager.locks.once('report', 1, () => undefined)).toEqual({ ran: false });
  expect((await manager.locks.acquire('job', patiently)).fencingToken).toBeGreaterThan(fencingToken);
}

it.for(releases)('the nodes of $version have every acknowledged write, and accept more', async (release) => {
  const { directory, facts, recordedMs } = unpack(release);
  // One node applies the old log entries again, which must give the same times and random values.
  rmSync(join(directory, 'n2/main'), { recursive: true, force: true });
  const nodes = await start(release, directory);
  for (const { contents } of nodes) await expect.poll(contents).toEqual(facts.contents);

  const [{ manager, contents }] = nodes;
  await expectExactlyOnce(manager, facts, recordedMs);
  expect(await contents()).toEqual(facts.contents);

  await (release.binding === null
    ? manager.propose(encode('later'), patiently)
    : manager.query(insert, { params: ['later'], ...patiently }));
  const later = await contents();
  expect(JSON.stringify(later)).toContain('later');
  for (const node of nodes) await expect.poll(node.contents).toEqual(later);
});

it.for(releases)(
  'a sole Raft member of $version has its state, from a snapshot and the log',
  async (release) => {
    const { state, config, stateMachine } = fixture.counterIn(unpack(release).directory);
    const raft = await packages.startRaft({ ...config, stateMachine });
    onTestFinished(() => raft.stop());
    await raft.read(patiently);
    expect(state.sum).toBe(210);
  },
);

it.for(releases)('a trace of $version has all its steps', (release) => {
  const { directory, facts } = unpack(release);
  const { records } = decodeTrace(readFileSync(join(directory, 'n1.cltrace'), 'utf8'));
  expect(records.filter(({ kind }) => kind === 'step')).toHaveLength(facts.traceSteps);
  expect(facts.traceSteps).toBeGreaterThan(0);
});

it.for(releases.filter(({ binding }) => binding !== null))(
  'a backup of $version has its rows',
  async (release) => {
    const { directory, facts } = unpack(release);
    const [backup, home] = [join(directory, 'cluster.backup'), join(directory, 'restored')];
    for (const nodeId of voters)
      await restoreBackup(backup, { dataDir: join(home, nodeId, 'data'), nodeId, voters });
    for (const { contents } of await start(release, home)) expect(await contents()).toEqual(facts.inBackup);
  },
);
