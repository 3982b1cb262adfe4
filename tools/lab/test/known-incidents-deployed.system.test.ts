/** The known incidents on `cluster node` processes in network namespaces, as `cluster trace` collects them and Chromium shows them. */
import { readdirSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import type { ClusterStatus } from '@cluster/manager';
import { packTimeoutMs } from '@cluster/e2e/testing';
import { executablePath } from '@cluster/e2e/testing/chromium';
import { GuideCluster, lacksNamespaces } from '@cluster/e2e/testing/cluster';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { patiently, usePackedLab } from './packed-lab.ts';

/** Preloaded into every node: no Raft log opens while the file `slow` exists, but the node already accepts connections. */
const slowStart = `
import fs from 'node:fs';
import { syncBuiltinESMExports } from 'node:module';
const { open } = fs;
fs.open = function gated(path, ...rest) {
  if (String(path).endsWith('.wal') && fs.existsSync('slow')) setTimeout(gated, 200, path, ...rest);
  else open(path, ...rest);
};
syncBuiltinESMExports();`;

/** Longer than any silence that the lab takes for a partition. */
const silenceMs = 8000;

const unsharded = 'the main group, the control store';
const sharded = `${unsharded}, shard-3, shard-4, shard-5`;
const kinds = [
  { kind: 'unsharded', flags: '', groups: unsharded },
  { kind: 'replicated-everywhere', flags: '--shards 3', groups: sharded },
  { kind: 'placed', flags: '--shards 3 --replicas 3', groups: sharded },
];

interface Screen {
  readonly headline: string;
  readonly entries: string;
}

describe.skipIf(executablePath === undefined || lacksNamespaces)(
  'known incidents of real nodes (skipped without Chromium, or without root for network namespaces)',
  { timeout: 400_000 },
  () => {
    const lab = usePackedLab([]);
    let cluster: GuideCluster;

    beforeAll(async () => {
      cluster = await GuideCluster.create();
      await cluster.run('client', 'cluster certs certs --cluster shop --nodes n1,n2,n3');
      for (const id of cluster.ids) {
        cluster.copySecrets(id);
        cluster.write(id, 'slow-start.mjs', slowStart);
        await cluster.configure(id);
      }
    }, packTimeoutMs);
    afterAll(() => cluster.hosts.remove());

    const status = async (id: string): Promise<ClusterStatus> =>
      JSON.parse((await cluster.hosts.on(id).type('cluster status --json')).output) as ClusterStatus;

    /** Waits for a line that a node logs from now on. */
    function untilLogged(id: string, line: RegExp): Promise<void> {
      const { length } = cluster.read(id, 'log');
      return expect.poll(() => cluster.read(id, 'log').slice(length), patiently).toMatch(line);
    }

    /** Runs `cluster trace` on these hosts, and opens all files together. */
    async function investigate(name: string, ...ids: readonly string[]): Promise<Screen> {
      const directories = ids.map((id) => join(lab.directory(), `${name}-${id}`));
      await Promise.all(
        ids.map((id, at) => cluster.run(id, `cluster trace ${directories[at]} --timeout 10`)),
      );
      const files = directories.flatMap((directory) =>
        readdirSync(directory).flatMap((file) => (file.includes('.cltrace') ? join(directory, file) : [])),
      );
      await using page = await lab.open(...files);
      const headline = await page.getByRole('region', { name: 'What happened' }).locator('p').innerText();
      await lab.screenshot(page, name);
      for (const more of await page.getByRole('button', { name: /^Show \d+ more/ }).all()) await more.click();
      return { headline, entries: await page.innerText('.incidents') };
    }

    /** The tests of one kind of cluster build on each other. */
    describe.each(kinds)('$kind', ({ kind, flags, groups }) => {
      const start = (id: string): Promise<void> =>
        cluster.start(id, `node --import ./slow-start.mjs ../node_modules/.bin/cluster node ${flags}`);
      let [leader, follower, survivor] = ['', '', ''];

      beforeAll(async () => {
        for (const id of cluster.ids) await start(id);
        await cluster.untilReady();
      }, 300_000);
      afterAll(async () => {
        await cluster.hosts.network.heal();
        await cluster.onAll('systemctl kill cluster; rm -rf shop slow log');
      });

      async function findLeader(): Promise<void> {
        const isSettled = async (): Promise<boolean> => {
          const { leaderId, shards = [] } = await status('n1');
          leader = leaderId ?? '';
          const replicas = shards.flatMap(({ hosts }) => hosts.filter(({ state }) => state === 'voting'));
          return leader !== '' && replicas.length === 3 * shards.length;
        };
        await expect.poll(isSettled, patiently).toBe(true);
        [follower = '', survivor = ''] = cluster.ids.filter((id) => id !== leader);
      }

      test('a frozen leader is no partition', async () => {
        await findLeader();
        await cluster.run(leader, `kill -STOP $(cat pid); sleep ${silenceMs / 1000}; kill -CONT $(cat pid)`);
        await cluster.untilReady();
        const { entries } = await investigate(`${kind}-frozen-leader`, survivor);
        expect(entries).toMatch(new RegExp(`cause: ${leader} stalled`));
        expect(entries).not.toMatch(/partition|was cut off/);
      });

      test('a killed leader is named while it is down', async () => {
        await findLeader();
        await cluster.run(leader, 'systemctl kill cluster');
        await expect
          .poll(async () => (await status(survivor)).leaderId, patiently)
          .toBeOneOf([follower, survivor]);
        const { headline, entries } = await investigate(`${kind}-killed-leader`, survivor);
        expect(headline).toMatch(
          new RegExp(
            `(^${leader} was unreachable|replica on ${leader}) .*until the trace ends.*, because ${leader} refused connections`,
          ),
        );
        expect(entries).toMatch(
          new RegExp(`replacing ${leader}.*\\s+← cause: ${leader} refused connections`),
        );
      });

      test('right after a second kill, every group is down, and that comes before the elections', async () => {
        await cluster.run(follower, 'systemctl kill cluster');
        const { headline } = await investigate(`${kind}-two-dead`, survivor);
        const dead = [leader, follower].toSorted().join(', ');
        expect(headline).toMatch(
          new RegExp(
            `^${survivor} saw no quorum in ${groups} without ${dead} .*until the trace ends, because ${dead} refused connections`,
          ),
        );
      });

      test('a slow restart is no partition', async () => {
        const connected = untilLogged(survivor, new RegExp(`${leader} is connected`));
        for (const id of [leader, follower]) {
          cluster.write(id, 'slow', '');
          await start(id);
        }
        await connected;
        await sleep(silenceMs);
        expect(cluster.read(leader, 'log')).not.toMatch(/gossips at[^]*gossips at/);
        await cluster.onAll('rm -f slow');
        await cluster.untilReady();
        const { entries } = await investigate(`${kind}-slow-restart`, survivor);
        expect(entries).toContain(`no quorum in ${groups}`);
        expect(entries).not.toMatch(/partition|was cut off/);
      });

      test('a partition is named while it lasts, and after it has healed', async () => {
        const { network } = cluster.hosts;
        const noticed = untilLogged('n3', /ha(s|ve) no quorum/);
        await Promise.all(['n1', 'n2'].flatMap((id) => [network.cut('n3', id), network.cut(id, 'n3')]));
        await noticed;
        await cluster.sql('n1', 'CREATE TABLE t (a)');
        // Until n3 has traced its report, the headline says that it had no leader because of the partition.
        await sleep(silenceMs);
        const cutOff =
          /n3 was cut off from n1, n2 .* kept a leader\)\W+(because of a|cause:) network partition/;
        const during = await investigate(`${kind}-partition`, 'n1', 'n3');
        expect(during.headline).toMatch(cutOff);
        expect(during.headline).toContain('until the trace ends');

        await network.heal();
        await cluster.untilReady();
        const after = await investigate(`${kind}-healed`, 'n1');
        expect(after.entries).toMatch(cutOff);
        expect(after.entries).not.toMatch(/cut off.*until the trace ends/);
      });
    });
  },
);
