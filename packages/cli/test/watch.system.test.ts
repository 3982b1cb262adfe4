// `cluster watch` against a real node, locally and remotely.
import { writeFileSync } from 'node:fs';
import { TestCluster } from '@cluster/manager/testing/cluster';
import { sqlite } from '@cluster/sql';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { runCli } from '../src/node/program.ts';

const cluster = new TestCluster((dir) => ({
  database: sqlite({ dir }),
  shards: { count: 1, open: (shard) => sqlite({ dir: shard.dir }) },
  clients: { web: { changes: true } },
}));
const [local, remote] = [
  ['--data', cluster.path('a')],
  ['--cluster', cluster.path('cluster.json')],
];

beforeAll(async () => {
  await cluster.startNode('a');
  writeFileSync(cluster.path('cluster.json'), JSON.stringify(await cluster.clientOptions('web')));
});
afterAll(() => cluster.stop());

interface Line {
  readonly cursor: string;
  readonly changes: readonly object[];
}

/** Its output closes after so many lines, as with `| head`. */
function watch(args: readonly string[], linesMax = Infinity) {
  const said = { lines: [] as Line[], errors: '' };
  const closed = Object.assign(new Error('The pipe is closed.'), { code: 'EPIPE' });
  const code = runCli(['watch', ...args], {
    out: (text) => void said.lines.push(JSON.parse(text) as Line),
    err: (text) => void (said.errors += text),
    flush: () => (said.lines.length < linesMax ? Promise.resolve() : Promise.reject(closed)),
    terminal: null,
    colour: false,
  });
  return { said, ended: code.then((exitCode) => ({ exitCode, ...said })) };
}

describe.each([
  ['near', 0, local],
  ['far', 3, [...remote, '--shard', '3']],
  ['shard', 3, [...local, '--shard', 'shard-3']],
])('the table %s', (table, group, where) => {
  it('is enabled, copied, resumed and disabled', async () => {
    const write = (sql: string): Promise<unknown> => cluster.node('a').query(sql, { group });
    await write(`CREATE TABLE ${table} (id INTEGER PRIMARY KEY, data)`);
    await write(`INSERT INTO ${table} VALUES (9007199254740993, x'00ff')`);
    const { exitCode, lines } = await watch([...where, table, '--enable'], 2).ended;
    const key = { id: '9007199254740993' };
    const before = { ...key, data: { base64: 'AP8=' } };
    expect([exitCode, lines[1]]).toMatchObject([
      0,
      { synced: true, changes: [{ table, op: 'copy', key, after: before }] },
    ]);
    await write(`DELETE FROM ${table}`);
    const resumed = await watch([...where, table, '--from', lines[1]?.cursor ?? ''], 1).ended;
    expect(resumed.lines[0]?.changes).toEqual([{ table, op: 'delete', key, before, after: null }]);
    expect((await watch([...where, '--disable']).ended).exitCode).toBe(0);
    expect((await watch(where).ended).errors).toMatch(/^MANAGER_WATCH_NOT_ENABLED: /);
  });
});

it.each([['--enable'], ['--disable', 'near'], ['--from', '']])('%s %s is a usage error', async (...args) => {
  expect((await watch([...local, ...args]).ended).exitCode).toBe(2);
});

it('fails when the local node stops, so that a script can resume', async () => {
  const { ended, said } = watch([...local, 'near', '--enable', '--from', 'now']);
  await expect.poll(() => said.lines.length).toBe(1);
  await cluster.node('a').stop();
  expect(await ended).toMatchObject({
    exitCode: 1,
    errors: expect.stringContaining('Resume from the last cursor') as string,
  });
});
