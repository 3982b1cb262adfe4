/** The rotation of the CA and of the gossip key in "Certificates and keys", while a client writes. */
import { afterAll, beforeAll, describe, expect, it, vi } from 'vitest';
import { commandsOf, GuideCluster, patiently } from './guide-cluster.ts';
import { expectWrites, startWriter } from './guide-writer.ts';
import { blocksOf, lacksNamespaces } from './shell.ts';
import { packTimeoutMs } from './testing.ts';

let cluster: GuideCluster;

/** Installs files on every node and on the writer, and waits until all have reloaded them. @param filesOf the source of each file. */
async function install(filesOf: (id: string) => Readonly<Record<string, string>>): Promise<void> {
  const reloads = (host: string): number =>
    cluster.read(host, 'log').split('reloaded the certificates').length;
  await Promise.all(
    [...cluster.ids, 'client'].map(async (host) => {
      const [id, directory] = host === 'client' ? ['web', 'web'] : [host, 'certs'];
      const before = reloads(host);
      for (const [name, source] of Object.entries(filesOf(id)))
        cluster.copy('client', source, host, `${directory}/${name}`);
      if (host !== 'client') await cluster.run(host, 'kill -HUP $(cat pid)');
      await vi.waitUntil(() => reloads(host) > before, patiently);
    }),
  );
  await expectWrites(cluster, ['n1']);
}

/** Opens a new connection to `n2`, with the client certificate from this directory. */
const queryWith = (directory: string): Promise<string> =>
  cluster.run(
    'client',
    `cluster sql --nodes n2=10.0.0.2:7947 --cluster shop --ca both.crt --cert ${directory}/web.crt --key ${directory}/web.key "SELECT 6 * 7"`,
  );

describe.skipIf(lacksNamespaces)('a rotation under writes', { timeout: 400_000 }, () => {
  beforeAll(async () => {
    cluster = await GuideCluster.create();
    await cluster.deploy('--days 30');
    await startWriter(cluster);
  }, packTimeoutMs);
  afterAll(() => cluster.hosts.remove());

  it('replaces the CA without a restart, and locks out the old certificates', async () => {
    for (const command of commandsOf('certificates', 'Rotate the CA')) await cluster.run('client', command);
    await install(() => ({ 'authority.crt': 'both.crt' }));
    await install((id) => ({ [`${id}.crt`]: `new-certs/${id}.crt`, [`${id}.key`]: `new-certs/${id}.key` }));
    expect(await queryWith('certs')).toContain('42');
    await install(() => ({ 'authority.crt': 'new-certs/authority.crt' }));

    expect((await cluster.untilReady()).match(/ 364 days/g)).toHaveLength(3);
    expect(await queryWith('new-certs')).toContain('42');
    await expect(queryWith('certs')).rejects.toThrow(/UNTRUSTED|trust/);
    expect(cluster.read('client', 'new-certs/gossip.key')).toBe(cluster.read('n1', 'certs/gossip.key'));
  });

  it('replaces the gossip key in three rolling restarts', async () => {
    const oldKey = cluster.read('n1', 'certs/gossip.key');
    const steps = blocksOf('certificates').filter(({ heading }) => heading === 'Rotate the gossip key');
    for (const { code } of steps) {
      await cluster.run('client', `(set -e\n${code})`);
      for (const id of cluster.ids) cluster.copy('client', 'certs/gossip.key', id);
      await cluster.restart();
    }
    await expectWrites(cluster);
    expect(cluster.read('n1', 'certs/gossip.key')).toMatch(/^\S{44}\n$/);
    expect(cluster.read('n1', 'certs/gossip.key')).not.toBe(oldKey);
  });
});
