// The commands `backup`, `restore` and `recover`, on a real node in this process.
import { cpSync, mkdtempSync, readdirSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { runCli } from '../src/node/program.ts';
import { silentLogger } from '@cluster/core';
import type { Database, StateMachine } from '@cluster/manager';
import { ClusterNetworkManager } from '@cluster/manager/node';
import { afterEach, beforeEach, expect, it } from 'vitest';

let folder = '';
const running: ClusterNetworkManager[] = [];
beforeEach(() => {
  folder = mkdtempSync(join(tmpdir(), 'cluster-backup-'));
  process.env['XDG_CACHE_HOME'] = folder;
});
afterEach(async () => {
  await Promise.all(running.splice(0).map((manager) => manager.stop()));
  rmSync(folder, { recursive: true });
});

interface Node {
  readonly manager: ClusterNetworkManager;
  /** What was applied since the node started. */
  readonly lines: string[];
}

function recorder(): { readonly lines: string[]; readonly stateMachine: StateMachine } {
  const lines: string[] = [];
  const stateMachine: StateMachine = {
    restore: (done) => done({ ok: true, value: { appliedIndex: 0, sessions: [] } }),
    apply: ({ entries }, done) => {
      for (const { command } of entries) lines.push(Buffer.from(command).toString());
      done({ ok: true, value: entries.map(() => new Uint8Array(0)) });
    },
  };
  return { lines, stateMachine };
}

/** Alone in its cluster. */
async function start(nodeId: string, dataDir: string): Promise<Node> {
  const { lines, stateMachine } = recorder();
  const manager = await ClusterNetworkManager.create({
    nodeId,
    voters: [nodeId],
    dataDir,
    stateMachine,
    logger: silentLogger,
  });
  running.push(manager);
  await manager.start();
  return { manager, lines };
}

const write = (node: Node, line: string): Promise<unknown> => node.manager.propose(Buffer.from(line));

async function run(...args: string[]): Promise<{ code: number; said: string; report: unknown }> {
  let [out, err] = ['', ''];
  const say = { out: (text: string) => void (out += text), err: (text: string) => void (err += text) };
  const code = await runCli([...args, '--json'], { ...say, terminal: null, colour: false });
  return { code, said: err, report: out === '' ? null : JSON.parse(out) };
}

it('copy a running node to a file, and begin a new cluster from it', async () => {
  const [old, file, renewed] = ['old', 'monday.backup', 'renewed'].map((name) => join(folder, name)) as [
    string,
    string,
    string,
  ];
  const node = await start('n1', old);
  await write(node, 'one');
  await write(node, 'two');
  expect(await run('backup', old, file)).toMatchObject({ code: 0, report: { file } });
  await write(node, 'three');

  const restored = await run('restore', file, renewed, '--id', 'm1', '--voters', 'm1');
  expect(restored).toMatchObject({ code: 0, report: { voters: ['m1'], logs: [{ groupId: 0 }] } });
  const heir = await start('m1', renewed);
  await write(heir, 'four');
  expect(heir.lines).toEqual(['one', 'two', 'four']);

  // The application's own call writes the same, over the older file.
  await node.manager.backup(file);
  const later = join(folder, 'later');
  expect((await run('restore', file, later, '--id', 'm2', '--voters', 'm2')).code).toBe(0);
  const second = await start('m2', later);
  await write(second, 'five');
  expect(second.lines).toEqual(['one', 'two', 'three', 'five']);
});

it('go on from what is left after a majority was lost', async () => {
  const [old, renewed] = [join(folder, 'old'), join(folder, 'renewed')];
  const node = await start('n1', old);
  await write(node, 'one');
  expect(await run('recover', old, '--to', renewed, '--id', 'n1')).toMatchObject({ code: 1 });
  await node.manager.stop();
  expect(await run('recover', old, '--to', renewed, '--id', 'n1')).toMatchObject({
    code: 0,
    report: { logs: [{ best: { nodeId: 'n1', dataDir: old } }] },
  });
  const heir = await start('n1', renewed);
  await write(heir, 'two');
  expect(heir.lines).toEqual(['one', 'two']);
});

it('say what is wrong, and leave an older backup alone', async () => {
  const file = join(folder, 'file');
  writeFileSync(file, 'an older backup');
  const nobody = await run('backup', join(folder, 'nobody'), file);
  expect([nobody.code, nobody.said]).toEqual([1, expect.stringContaining('MANAGER_BACKUP_FAILED')]);
  const damaged = await run('restore', file, join(folder, 'new'), '--id', 'm1', '--voters', 'm1');
  expect([damaged.code, damaged.said]).toEqual([2, expect.stringContaining('RAFT_BACKUP_DAMAGED')]);
  expect(readdirSync(folder)).toEqual(['file']);
});

it('take the folder of a database, whose log is in a folder of its own', async () => {
  const [old, file, renewed, recovered] = ['old', 'monday.backup', 'renewed', 'recovered'].map((name) =>
    join(folder, name),
  ) as [string, string, string, string];
  /** As `sqlite({ dir })` has it. */
  const startOn = async (dir: string): Promise<Node> => {
    const { lines, stateMachine } = recorder();
    const database: Database = {
      logDir: join(dir, 'log'),
      stateMachine,
      classify: () => ({ readOnly: false }),
      read: async () => ({ columns: [], rows: [] }),
      encodeWrite: (sql) => Buffer.from(sql),
      decodeResult: () => ({ columns: [], rows: [], rowsAffected: 0, lastInsertRowid: null }),
    };
    const manager = await ClusterNetworkManager.create({ nodeId: 'n1', database, logger: silentLogger });
    running.push(manager);
    await manager.start();
    return { manager, lines };
  };
  const node = await startOn(old);
  await write(node, 'one');
  expect(await run('backup', old, file)).toMatchObject({ code: 0 });
  await node.manager.stop();
  expect(await run('wal', old)).toMatchObject({ code: 0, report: { ok: true } });
  expect(await run('recover', old, '--to', recovered, '--id', 'n1')).toMatchObject({ code: 0 });
  expect(await run('restore', file, renewed, '--id', 'n1', '--voters', 'n1')).toMatchObject({ code: 0 });
  for (const dir of [recovered, renewed]) {
    const heir = await startOn(dir);
    await write(heir, 'two');
    expect(heir.lines).toEqual(['one', 'two']);
  }

  cpSync(join(old, 'log'), old, { recursive: true });
  await expect(startOn(old)).rejects.toMatchObject({
    code: 'MANAGER_DATA_UNREADABLE',
    message: `Found two Raft logs, in ${old} and in ${join(old, 'log')}.`,
  });
});
