/**
 * Records the fixture of a release, which it builds from the git history: `pnpm fixture 0.10`. A fixture is never recorded again once
 * it is committed. The nodes are killed, so their logs and databases are as a crash leaves them.
 */
import { execFileSync, spawnSync } from 'node:child_process';
import { globSync, mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { decodeTrace } from '@cluster/core';
import type { ClusterNetworkManager } from '@cluster/manager/node';
import { toStateMachine } from '@cluster/raft/support';
import { encode } from '@cluster/sim/testing';
import type { SqlValue } from '@cluster/transactions';
import { type Packages, type Release, releasedPackages, releases } from '../released.ts';
import * as fixture from './fixture.ts';

const { groups, insert, isAtLeast, patiently } = fixture;

async function writeSql(release: Release, nodes: readonly fixture.Node[]): Promise<Partial<fixture.Facts>> {
  const [n1, n2] = nodes.map(({ manager }) => manager) as [ClusterNetworkManager, ClusterNetworkManager];
  const schema = `CREATE TABLE notes (id INTEGER PRIMARY KEY, value, dice DEFAULT (random() % 1000000),
    token DEFAULT (randomblob(8)), at DEFAULT CURRENT_TIMESTAMP)`;
  const schemaWithoutDefaults = 'CREATE TABLE notes (id INTEGER PRIMARY KEY, value, dice, token, at)';
  const hasRandomInTransactions = isAtLeast(release, '0.3');
  for (const group of groups) {
    // Before 0.7, only a transaction writes to a shard.
    const write = (sql: string, params: SqlValue[]): Promise<unknown> =>
      group === 0 || isAtLeast(release, '0.7')
        ? n2.query(sql, { params, group, ...patiently })
        : n2.transactions.run((one) => one.query(sql, params, { participant: `shard-${group}` }), patiently);
    await write(group === 0 || hasRandomInTransactions ? schema : schemaWithoutDefaults, []);
    for (const value of ['größe', -7, 0.1, 2n ** 62n, null, Uint8Array.of(0, 255)])
      await write(insert, [value]);
  }
  const facts: Partial<fixture.Facts> = { inBackup: await nodes[0]?.contents() };
  await n1.backup('cluster.backup');

  await n2.query('UPDATE notes SET dice = random() WHERE id < 3', patiently);
  await n2.query('DELETE FROM notes WHERE id = 5', patiently);
  await n1.transactions.run(async (transaction) => {
    await transaction.query(
      hasRandomInTransactions
        ? "INSERT INTO notes (value) VALUES ('in a transaction')"
        : "UPDATE notes SET value = 'in a transaction' WHERE id = 6",
    );
    const target = fixture.hasPlacedShards(release) ? { shardKey: 'acme' } : { participant: 'shard-3' };
    await transaction.query("INSERT INTO notes (value) VALUES ('in the same one')", [], target);
  }, patiently);

  const clientId = await n1.openSession();
  const session = { clientId, sequence: 1 };
  facts.numberedWrite = { clientId, rows: (await n1.query(insert, { params: ['numbered'], session })).rows };
  if (isAtLeast(release, '0.5')) {
    facts.keyedRows = (await n2.query(insert, { params: ['keyed'], idempotencyKey: 'order 7' })).rows;
    await n1.locks.once('report', 1, () => undefined);
    facts.fencingToken = (await n2.locks.acquire('job', patiently)).fencingToken;
  }
  return facts;
}

/** Uses the form that every release accepts: a channel, and a state machine with callbacks. */
async function writeCounter({ startRaft }: Packages, { version }: Release): Promise<void> {
  const { config, stateMachine: simple } = fixture.counterIn('.');
  const port = toStateMachine(simple);
  const stateMachine = {
    restore: port.restore.bind(port),
    apply: port.apply.bind(port),
    // Releases before 0.5 know the port only as `images`.
    [/^0\.[1-4]\b/.test(version) ? 'images' : 'snapshots']: port.snapshots,
  };
  const channel = { send: () => undefined, onMessage: () => undefined };
  const raft = await startRaft(config, { channel, stateMachine });
  for (let amount = 1; amount <= 20; amount++) await raft.propose(encode(String(amount)));
}

async function writeAndDie(release: Release, directory: string): Promise<void> {
  const packages = await releasedPackages(release, directory);
  mkdirSync(join(directory, 'fixture'));
  // Traces and some files name their directory, so all paths are relative.
  process.chdir(join(directory, 'fixture'));
  await writeCounter(packages, release);

  const nodes = await fixture.startNodes(packages, release, '.');
  await fixture.joinNodes(nodes);
  const [{ manager, contents }] = nodes as [fixture.Node];
  if (release.binding === null)
    for (let i = 0; i < 20; i++) await manager.propose(encode(`command ${i}`), patiently);
  const sqlFacts = release.binding !== null && (await writeSql(release, nodes));
  await manager.dumpTrace('n1.cltrace');
  const { records } = decodeTrace(readFileSync('n1.cltrace', 'utf8'));
  const traceSteps = records.filter(({ kind }) => kind === 'step').length;
  writeFileSync('facts.json', JSON.stringify({ ...sqlFacts, contents: await contents(), traceSteps }));
  process.kill(process.pid, 'SIGKILL');
}

const [version, childDirectory] = process.argv.slice(2);
const release = releases.find((one) => one.version === version);
if (release === undefined) throw new Error(`The table of releases has no version ${version}.`);
if (childDirectory !== undefined) await writeAndDie(release, childDirectory);

const directory = mkdtempSync(join(tmpdir(), 'fixture-'));
try {
  const child = [...process.execArgv, import.meta.filename, release.version, directory];
  if (spawnSync(process.execPath, child, { stdio: 'inherit' }).signal !== 'SIGKILL')
    throw new Error(`Release ${release.version} failed to write its fixture.`);
  const cwd = join(directory, 'fixture');
  // As the guide to backups says of a copy after a crash.
  for (const file of globSync(['**/*.lock.*', '**/.lock.*', '**/*.sock'], { cwd })) rmSync(join(cwd, file));
  execFileSync('tar', ['-czf', fixture.archiveOf(release), '--owner=0', '--group=0', '.'], { cwd });
} finally {
  rmSync(directory, { recursive: true, force: true });
}
