// What an operator sees of a SQL node: alerts from its real metrics, its log output and its spans.
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { createAuthority, issueNodeCertificate } from '@cluster/manager/certificates';
import type { CreateOptions } from '@cluster/manager/node';
import { firingAlerts, lacksPromtool, type Scrape } from '@cluster/manager/testing';
import { startCluster, startNode } from '@cluster/manager/testing/cluster';
import { describe, expect, it, onTestFinished, vi } from 'vitest';
import { WebSocket } from 'ws';
import { libsqlClient, sqlite } from '../src/node.ts';
import { serveSql } from '../src/node/server.ts';

const mebibyte = 1024 * 1024;
const patiently = { timeout: 60_000, interval: 200 };
/** What the system reports of every disk, in mebibytes. As on virtiofs, `bsize` is not the unit. */
const disk = vi.hoisted(() => ({ blocks: 1000, bavail: 900, frsize: 1024 * 1024, bsize: 256 * 1024 * 1024 }));
vi.mock('node:fs', async (original) => ({ ...(await original<object>()), statfsSync: () => disk }));
vi.mock('node:fs/promises', async (original) => ({
  ...(await original<object>()),
  statfs: async () => disk,
}));

async function started(options: CreateOptions = {}) {
  Object.assign(disk, { blocks: 1000, bavail: 900 });
  const cluster = await startCluster();
  const directory = cluster.path();
  const warnings: string[] = [];
  const manager = await cluster.startNode('n', {
    database: sqlite({ dir: join(directory, 'sql') }),
    admin: { bind: '127.0.0.1:0' },
    logger: {
      log: (level, message) => {
        if (level === 'warn') warnings.push(message);
      },
    },
    ...options,
  });
  await manager.query('CREATE TABLE t (a UNIQUE)');
  const scrape = async (): Promise<Scrape & { readonly text: string }> => {
    const text = await (await fetch(`http://127.0.0.1:${manager.adminAddress?.port}/metrics`)).text();
    return { atMs: 0, pages: { n: text }, text };
  };
  const untilWarned = (text: string): Promise<void> =>
    vi.waitFor(() => expect(warnings.join('\n')).toContain(text), patiently);
  return { manager, directory, scrape, untilWarned, warnings };
}

const inDays = (days: number): Date => new Date(Date.now() + days * 86_400_000);

async function identity(days: number, ageDays = 30) {
  const validity = { notBefore: inDays(-ageDays), notAfter: inDays(days) };
  const authority = await createAuthority(ageDays < 1 ? validity : {});
  return issueNodeCertificate(authority, { clusterName: 'shop', nodeId: 'n', ...validity });
}

it('writes to a file system that reports no size, and reports no free space for it', async () => {
  Object.assign(disk, { blocks: 0, bavail: 0 });
  const other = await startNode((dir) => ({ database: sqlite({ dir }) }));
  await other.query('CREATE TABLE t (a)');
  expect(other.prometheus()).not.toContain('disk_free_bytes');
});

describe.skipIf(lacksPromtool)('alerts', () => {
  it('warn before the disk is full, and fire while writes are rejected', async () => {
    const { manager, scrape, untilWarned } = await started();
    const before = await scrape();
    disk.bavail = 90;
    await untilWarned('disk space is low');
    const low = await scrape();
    expect(low.text).toMatch(new RegExp(`^cluster_disk_free_bytes\\S+ ${90 * mebibyte}$`, 'm'));
    // The files are measured after the disks, and so after the warning.
    await vi.waitFor(
      async () => expect((await scrape()).text).toMatch(/^cluster_database_size_bytes\{group="0"\} [1-9]/m),
      patiently,
    );
    expect(firingAlerts(before, low)).toContain('DiskSpaceLow');
    expect(firingAlerts(before, low)).not.toContain('DiskProblem');
    disk.bavail = 12;
    await untilWarned('rejects writes, because its disk is full');
    await expect(manager.query('INSERT INTO t VALUES (1)')).rejects.toMatchObject({ code: 'SQL_DISK_FULL' });
    const full = await scrape();
    expect(full.text).toContain('cluster_disk_problem{cause="no_space"} 1');
    expect(firingAlerts(before, full)).toContain('DiskProblem');
    disk.bavail = 900;
    await vi.waitFor(async () => expect((await scrape()).text).toContain('{cause="no_space"} 0'), patiently);
  });

  it("warn before a node's certificate expires", async () => {
    const { scrape } = await started({ clusterName: 'shop', nodeId: 'n', tls: await identity(1) });
    expect(firingAlerts(await scrape(), await scrape())).toEqual(['CertificateExpires']);
  });

  it.each([
    [16, [], 0],
    [19, ['AuthorityExpires', 'CertificateExpires'], 3],
  ])('for 24-hour certificates after %i hours: %j', async (hours, alerts, warned) => {
    const tls = await identity(1 - hours / 24, hours / 24);
    const { manager, scrape, warnings } = await started({ clusterName: 'shop', nodeId: 'n', tls });
    const server = await serveSql(manager, {
      bind: '127.0.0.1:0',
      allowAnonymous: true,
      tls: { cert: tls.cert, key: tls.key },
    });
    onTestFinished(() => server.close());
    expect(warnings.filter((message) => message.endsWith('expires soon'))).toHaveLength(warned);
    expect(firingAlerts(await scrape(), await scrape())).toEqual(alerts);
  });

  it("warn before the SQL port's certificate expires, and end with its renewal", async () => {
    const { manager, directory, scrape, untilWarned } = await started();
    const tls = { cert: join(directory, 'sql.crt'), key: join(directory, 'sql.key') };
    const [old, renewed] = [await identity(1), await identity(90)];
    writeFileSync(tls.cert, old.cert);
    writeFileSync(tls.key, old.key);
    const before = await scrape();
    const server = await serveSql(manager, { bind: '127.0.0.1:0', allowAnonymous: true, tls });
    onTestFinished(() => server.close());
    await untilWarned('SQL port certificate expires soon');
    writeFileSync(tls.cert, renewed.cert);
    await untilWarned('cannot load the changed certificate files of the SQL port');
    expect(firingAlerts(before, await scrape())).toEqual(['CertificateExpires']);
    writeFileSync(tls.key, renewed.key);
    await vi.waitFor(async () => expect((await scrape()).text).toMatch(/part="sql"\S+ 77\d{5}$/m), patiently);
    expect(firingAlerts(before, await scrape())).toEqual([]);
  }, 120_000);
});

describe('spans', () => {
  async function traced() {
    const spans: Record<string, unknown>[] = [];
    const { manager } = await started({
      nodeId: 'n',
      tracing: {
        queryText: true,
        current: () => undefined,
        span: async ({ name, parent, attributes }, work) => {
          const span = { name, ...(parent && { parent }), ...attributes };
          spans.push(span);
          return work({ set: (more) => void Object.assign(span, more) }).catch((error: { code: string }) => {
            Object.assign(span, { error: error.code });
            throw error;
          });
        },
      },
    });
    const spansOf = async (work: () => Promise<unknown>): Promise<Record<string, unknown>[]> => {
      spans.length = 0;
      await work();
      return [...spans];
    };
    return { manager, client: libsqlClient(manager), spansOf };
  }

  it('of a statement are the same at every entry point', async () => {
    const { manager, client, spansOf } = await traced();
    for (const sql of [
      "SELECT a FROM t WHERE a = 'x'",
      "DELETE FROM t WHERE a = 'x'",
      'UPDATE t SET a = 1 RETURNING a',
    ]) {
      const expected = await spansOf(() => manager.query(sql));
      expect(expected).toMatchObject([{ 'cluster.node.id': 'n' }]);
      expect(await spansOf(() => client.execute(sql))).toEqual(expected);
      const [begin, statement, commit, ...others] = await spansOf(async () => {
        const transaction = await client.transaction('write');
        await transaction.execute(sql);
        await transaction.commit();
      });
      expect([begin?.['name'], [statement], commit?.['name'], others]).toEqual([
        'BEGIN',
        expected,
        'COMMIT',
        [],
      ]);
      const distributed = await spansOf(() => manager.transactions.run((one) => one.query(sql)));
      expect(distributed.map((span) => span['db.query.text'])).toEqual([
        undefined,
        expected[0]?.['db.query.text'],
      ]);
    }
  });

  it('show the statements of a batch without their literals, and its error', async () => {
    const { client, spansOf } = await traced();
    const batch = [
      "INSERT INTO t VALUES ('secret') -- it's",
      "INSERT INTO t VALUES ('secret')",
      'DELETE FROM t',
    ];
    expect(await spansOf(() => client.batch(batch, 'write').catch(() => undefined))).toMatchObject([
      {
        name: 'BATCH INSERT t; DELETE t',
        'db.query.text': 'INSERT INTO t VALUES (?); DELETE FROM t',
        'db.operation.batch.size': 3,
        error: expect.stringContaining('SQLITE_CONSTRAINT') as string,
      },
    ]);
  });

  it('continue a valid traceparent at the SQL port', async () => {
    const { manager, spansOf } = await traced();
    const server = await serveSql(manager, { bind: '127.0.0.1:0', allowAnonymous: true });
    onTestFinished(() => server.close());
    const parent = '00-0af7651916cd43dd8448eb211c80319c-b7ad6b7169203331-01';
    const execute = { type: 'execute', stmt: { sql: 'SELECT a FROM t' } };
    const body = JSON.stringify({ requests: [execute] });
    const post = (traceparent: string) => () =>
      fetch(`${server.url}/v3/pipeline`, { method: 'POST', body, headers: { traceparent } });
    expect(await spansOf(post(parent))).toMatchObject([
      { name: 'POST /v3/pipeline', parent },
      { name: 'SELECT t' },
    ]);
    expect(await spansOf(post('00-0-0-01'))).toMatchObject([{ name: 'SELECT t' }]);
    const overSocket = (): Promise<unknown> =>
      new Promise((resolve) => {
        const socket = new WebSocket(server.url.replace('http', 'ws'), 'hrana3', {
          headers: { traceparent: parent },
        });
        socket.on('message', (data: Buffer) => data.includes('"rows"') && resolve(socket.close()));
        socket.on('open', () => {
          socket.send('{"type":"hello"}');
          for (const [id, one] of [{ type: 'open_stream' }, execute].entries())
            socket.send(
              JSON.stringify({ type: 'request', request_id: id, request: { ...one, stream_id: 1 } }),
            );
        });
      });
    expect(await spansOf(overSocket)).toMatchObject([{ parent }, { name: 'SELECT t' }]);
  });
});

it('the trace has the error codes that the clients of the SQL port received, and none of their data', async () => {
  const { manager } = await started();
  const server = await serveSql(manager, { bind: '127.0.0.1:0', allowAnonymous: true });
  onTestFinished(() => server.close());
  const post = async (body: object): Promise<string> =>
    (await fetch(`${server.url}/v2/pipeline`, { method: 'POST', body: JSON.stringify(body) })).text();
  const statements = ["INSERT INTO t VALUES ('Ada'), ('Ada')", 'SELECT * FROM lovelace'];
  const received = [
    await post({ requests: statements.map((sql) => ({ type: 'execute', stmt: { sql } })) }),
    await post({ requests: 'none' }),
  ].flatMap((text) => text.match(/"code":"\w+"/g) ?? []);
  expect(received).toHaveLength(3);
  const trace = await manager.dumpTrace();
  for (const code of received) expect(trace).toContain(code);
  expect(trace).not.toMatch(/lovelace|'Ada'/);
});
