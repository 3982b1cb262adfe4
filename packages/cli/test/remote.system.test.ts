// `sql --cluster <file>` against a real node.
import { writeFileSync } from 'node:fs';
import { startCluster, TestCluster } from '@cluster/manager/testing/cluster';
import { sqlite } from '@cluster/sql';
import { afterAll, expect, it } from 'vitest';
import { runCli } from '../src/node/program.ts';

const testCluster = new TestCluster((dir) => ({ database: sqlite({ dir }) }));
afterAll(() => testCluster.stop());

async function cluster(...args: string[]): Promise<{ code: number; said: string }> {
  let said = '';
  const write = (text: string): void => void (said += text);
  return { code: await runCli(args, { out: write, err: write, terminal: null, colour: false }), said };
}

it('reads the addresses and the client certificate from a connection file', async () => {
  await testCluster.startNode('n1');
  const file = testCluster.path('cluster.json');
  writeFileSync(file, JSON.stringify(await testCluster.clientOptions('web')));
  const { code, said } = await cluster('sql', '--cluster', file, '--json', 'SELECT 6 * 7 AS answer');
  expect([code, JSON.parse(said)]).toEqual([0, { columns: ['answer'], rows: [[42]], rowsAffected: 0 }]);
});

it('without a quorum, a read names the weaker levels, and `--consistency` selects them', async () => {
  const own = await startCluster(['a', 'b'], (dir) => ({ database: sqlite({ dir }), maxStalenessMs: 0 }));
  await own.node('a').query('CREATE TABLE t AS SELECT 42');
  const file = own.path('cluster.json');
  writeFileSync(file, JSON.stringify(await own.clientOptions('web')));
  await own.node('b').stop();
  for (const where of [
    ['--cluster', file],
    ['--data', own.path('a')],
  ]) {
    const sql = ['sql', ...where, 'SELECT * FROM t'];
    expect((await cluster(...sql, '--timeout', '1')).said).toContain("'read-your-writes' or 'stale'");
    for (const level of ['read-your-writes', 'stale'])
      expect(await cluster(...sql, '--consistency', level)).toEqual({
        code: 0,
        said: expect.stringContaining('42') as string,
      });
  }
});

it.each([
  ['is missing', null, /^SQL_CLUSTER_FILE_UNREADABLE: /],
  ['is not valid JSON', '{', /^SQL_CLUSTER_FILE_UNREADABLE: /],
  ['has no settings', 'null', /^MANAGER_\w+_INVALID: /],
])('exits with 2 when the connection file %s', async (name, content, line) => {
  const file = testCluster.path(`${name}.json`);
  if (content !== null) writeFileSync(file, content);
  expect(await cluster('sql', '--cluster', file, 'SELECT 1')).toEqual({
    code: 2,
    said: expect.stringMatching(line) as string,
  });
});
