/** The procedures of the operations guides, one after another on one cluster, with the commands of the pages and the packed packages. */
import { readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, it, vi } from 'vitest';
import { commandsOf, GuideCluster, patiently } from './guide-cluster.ts';
import { lacksNamespaces } from './shell.ts';
import { packTimeoutMs } from './testing.ts';

let cluster: GuideCluster;

async function expectTowns(names: string, data = 'shop'): Promise<void> {
  for (const id of cluster.ids)
    expect(await cluster.sql(id, "SELECT group_concat(name, ' ') FROM towns", data)).toMatch(
      new RegExp(`^"?${names}"?\\r?$`, 'm'),
    );
}

describe.skipIf(lacksNamespaces)('the operations guides', { timeout: 400_000 }, () => {
  beforeAll(async () => {
    cluster = await GuideCluster.create('m1');
  }, packTimeoutMs);
  afterAll(() => cluster.hosts.remove());

  it('deploy three nodes', async () => {
    expect((await cluster.deploy('--days 30')).match(/ 29 days/g)).toHaveLength(3);
    await cluster.sql('n1', "CREATE TABLE towns AS SELECT 'Bern' AS name");
  });

  it('renew the certificates without a restart', async () => {
    await cluster.run('client', commandsOf('certificates', 'Renew a certificate')[0]);
    for (const id of cluster.ids) cluster.copySecrets(id);
    await vi.waitFor(
      async () => expect((await cluster.untilReady()).match(/ 364 days/g)).toHaveLength(3),
      patiently,
    );
  });

  it('revoke a client, and readmit it', async () => {
    const [revoke, readmit] = commandsOf('certificates', 'Revoke a certificate');
    const query =
      'cluster sql --nodes n2=10.0.0.2:7947 --cluster shop --ca certs/authority.crt --cert certs/web.crt --key certs/web.key "SELECT * FROM towns"';
    await cluster.run('n2', revoke);
    await vi.waitFor(
      () => expect(cluster.run('client', query)).rejects.toThrow(/REVOKED|revoked/),
      patiently,
    );
    await cluster.run('n2', readmit);
    await vi.waitFor(async () => expect(await cluster.run('client', query)).toContain('Bern'), patiently);
  });

  it('restart one node at a time, to set `--bootstrap never`', async () => {
    await cluster.onAll("printf ' --bootstrap never' >> unit");
    await cluster.restart();
    await expectTowns('Bern');
  });

  it('replace a machine', async () => {
    const [certs, node, add, remove] = commandsOf('membership', 'Replace a machine');
    await cluster.run('client', certs);
    cluster.copySecrets('m1');
    await cluster.start('m1', node);
    await cluster.run('n2', add);
    await cluster.run('n2', remove);
    await cluster.run('n1', 'systemctl stop cluster');
    cluster.ids = ['m1', 'n2', 'n3'];
    await cluster.untilReady();
    await expectTowns('Bern');
  });

  it('reset the control store', async () => {
    const revoked = 'cluster revoke client/web --data shop';
    await cluster.run('n2', revoked);
    await cluster.resetControlStore();
    // This call writes to the control store.
    await vi.waitFor(() => cluster.run('m1', revoked), patiently);
    await expectTowns('Bern');
  });

  it('restore a backup after the loss of all machines', async () => {
    for (const command of commandsOf('backups', 'Take a backup')) await cluster.run('n2', command);
    await cluster.sql('n2', "INSERT INTO towns VALUES ('too late')");
    await cluster.onAll('systemctl kill cluster');
    cluster.ids = ['n1', 'n2', 'n3'];
    await cluster.restore();
    await expectTowns('Bern');
  });

  it('export the database, and import it again', async () => {
    const [exportIt, importIt] = commandsOf('backups', 'Export and import a SQLite file');
    await cluster.run('n1', exportIt);
    await cluster.sql('n1', 'DROP TABLE towns');
    await cluster.run('n1', importIt);
    await cluster.sql('n3', "INSERT INTO towns VALUES ('Rome')");
    await expectTowns('Bern Rome');
  });

  it('recover from the loss of two voters', async () => {
    await cluster.onAll('systemctl kill cluster');
    await cluster.recover();
    await expectTowns('Bern Rome', 'shop-new');
  });

  it('truncate a corrupt log', async () => {
    await cluster.onAll('systemctl kill cluster');
    const wal = join(cluster.hosts.home('n1'), 'shop/wal');
    const segment = join(wal, readdirSync(wal).toSorted()[0] ?? '');
    writeFileSync(segment, readFileSync(segment).fill(0xff, 100, 110));
    const [check, truncate] = commandsOf('disk-faults', 'Truncate a corrupt log');
    await expect(cluster.run('n1', check)).rejects.toThrow('CORRUPT');
    await cluster.run('n1', truncate);
    expect(await cluster.run('n1', check)).toContain('The WAL is intact.');
  });
});
