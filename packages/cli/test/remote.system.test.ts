// `sql --cluster <file>` against a real node.
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { silentLogger } from '@cluster/core';
import { createAuthority, issueClientCertificate, issueNodeCertificate } from '@cluster/manager/certificates';
import { ClusterNetworkManager } from '@cluster/manager/node';
import { sqlite } from '@cluster/sql';
import { afterAll, expect, it } from 'vitest';
import { runCli } from '../src/node/program.ts';

const folder = mkdtempSync(join(tmpdir(), 'remote-'));
afterAll(() => rmSync(folder, { recursive: true }));

async function cluster(...args: string[]): Promise<{ code: number; said: string }> {
  let said = '';
  const write = (text: string): void => void (said += text);
  return { code: await runCli(args, { out: write, err: write, terminal: null, colour: false }), said };
}

it('reads the addresses and the client certificate from a connection file', async () => {
  const clusterName = 'shop';
  const authority = await createAuthority();
  await using node = await ClusterNetworkManager.create({
    clusterName,
    tls: await issueNodeCertificate(authority, { clusterName, nodeId: 'n1' }),
    database: sqlite({ dir: join(folder, 'sql') }),
    logger: silentLogger,
  });
  await node.start();
  const tls = await issueClientCertificate(authority, { clusterName, clientId: 'web' });
  const file = join(folder, 'cluster.json');
  writeFileSync(
    file,
    JSON.stringify({ clusterName, tls, nodes: [{ nodeId: 'n1', address: node.transportAddress }] }),
  );
  const { code, said } = await cluster('sql', '--cluster', file, '--json', 'SELECT 6 * 7 AS answer');
  expect([code, JSON.parse(said)]).toEqual([0, { columns: ['answer'], rows: [[42]], rowsAffected: 0 }]);
});

it.each([
  ['is missing', null, /^SQL_CLUSTER_FILE_UNREADABLE: /],
  ['is not valid JSON', '{', /^SQL_CLUSTER_FILE_UNREADABLE: /],
  ['has no settings', 'null', /^MANAGER_\w+_INVALID: /],
])('exits with 2 when the connection file %s', async (name, content, line) => {
  const file = join(folder, `${name}.json`);
  if (content !== null) writeFileSync(file, content);
  expect(await cluster('sql', '--cluster', file, 'SELECT 1')).toEqual({
    code: 2,
    said: expect.stringMatching(line) as string,
  });
});
