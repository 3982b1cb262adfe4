/** Slow incidents on real processes, each after a healed partition. `legibility.system.test.ts` has them in virtual time. */
import { spawnSync } from 'node:child_process';
import { packTimeoutMs } from '@cluster/e2e/testing';
import { GuideCluster, lacksNamespaces } from '@cluster/e2e/testing/cluster';
import { afterAll, beforeAll, beforeEach, describe, expect, test } from 'vitest';
import { executablePath } from '@cluster/e2e/testing/chromium';
import { patiently, usePackedLab } from './packed-lab.ts';

/** A preloaded library, which delays each durable write while the file `fault` begins with `d`. */
const slowDisk = `
#define _GNU_SOURCE
#include <fcntl.h>
#include <sys/syscall.h>
#include <unistd.h>
static void delay(void) {
  char fault = 0;
  int file = open("fault", O_RDONLY);
  if (file >= 0) { read(file, &fault, 1); close(file); }
  if (fault == 'd') usleep(700000);
}
int fdatasync(int file) { delay(); return syscall(SYS_fdatasync, file); }
ssize_t pwrite64(int file, const void *bytes, size_t length, off64_t at) {
  if (fcntl(file, F_GETFL) & O_DSYNC) delay();
  return syscall(SYS_pwrite64, file, bytes, length, at);
}`;
const lacksCompiler = spawnSync('cc', ['--version']).status !== 0;

/** A node that writes five times a second. The file `fault` says what is wrong with it. */
const application = `
import fs from 'node:fs';
import { setTimeout as sleep } from 'node:timers/promises';
import { participant } from '@cluster/manager';
import { ClusterNetworkManager, settings } from '@cluster/manager/node';
import { sqlite } from '@cluster/sql';
let fault = '';
setInterval(() => (fault = fs.readFileSync('fault', 'utf8')), 100);

const database = sqlite({ dir: 'shop/sql' });
const { stateMachine } = database;
const apply = stateMachine.apply.bind(stateMachine);
stateMachine.apply = (...args) => (fault === 'apply' ? void setTimeout(apply, 600, ...args) : apply(...args));
const billing = participant({
  work: async () => ({ columns: [], rows: [], rowsAffected: 1, lastInsertRowid: null }),
  prepare: async () => 'yes',
  finish: async () => void (fault === 'participant' && (await new Promise(() => {}))),
  inDoubt: async () => [],
});
const manager = await ClusterNetworkManager.create({ ...(await settings()), database, participants: { billing } });
await manager.start();
process.on('SIGHUP', () =>
  manager.transactions.run((transaction) => transaction.query('UPDATE a', { participant: 'billing' })).catch(() => {}));
const heavy = 'WITH RECURSIVE c(n) AS (SELECT 1 UNION ALL SELECT n + 1 FROM c WHERE n < 20000000) SELECT count(*) FROM c';
for (let client = 0; client < 12; client++)
  void (async () => {
    for (; ; await sleep(200)) if (fault === 'overload') await manager.query(heavy).catch(() => {});
  })();
for (; ; await sleep(200)) await manager.query('INSERT INTO t VALUES (1)').catch(() => {});`;

describe.skipIf(executablePath === undefined || lacksNamespaces || lacksCompiler)(
  'slow incidents of a deployed cluster (skipped without Chromium, a C compiler or network namespaces)',
  { timeout: 400_000 },
  () => {
    const lab = usePackedLab([]);
    let cluster: GuideCluster;
    let follower = '';

    const status = (id = 'n1'): Promise<string> =>
      cluster.hosts
        .on(id)
        .type('cluster status')
        .then(({ output }) => output);
    const problems = async (): Promise<readonly string[]> => (await status()).match(/^n\d: .*/gm) ?? [];
    const aFollower = async (): Promise<string> => /^(n\d).* voter /m.exec(await status())?.[1] ?? '';

    beforeAll(async () => {
      cluster = await GuideCluster.create();
      await cluster.run('client', 'cluster certs certs --cluster shop --nodes n1,n2,n3');
      for (const id of cluster.ids) {
        cluster.copySecrets(id);
        cluster.write(id, 'application.mjs', application);
        cluster.write(id, 'fault', '');
        await cluster.configure(id);
        cluster.write(id, 'disk.c', slowDisk);
        await cluster.run(id, 'cc -shared -fPIC -o disk.so disk.c');
        await cluster.start(id, 'env LD_PRELOAD=./disk.so node application.mjs');
      }
      await cluster.untilReady();
      await cluster.sql('n1', 'CREATE TABLE t (a)');
    }, packTimeoutMs);
    afterAll(() => cluster.hosts.remove());

    async function partitionAndHeal(): Promise<void> {
      const { network } = cluster.hosts;
      await network.heal();
      for (const id of cluster.ids) cluster.write(id, 'fault', '');
      await expect.poll(problems, patiently).toEqual([]);
      await Promise.all(['n1', 'n2'].flatMap((id) => [network.cut('n3', id), network.cut(id, 'n3')]));
      await expect.poll(() => status(), patiently).toMatch(/^n3 +dead/m);
      await network.heal();
      await cluster.untilReady();
      await expect.poll(problems, patiently).toEqual([]);
      follower = await aFollower();
    }
    beforeEach(partitionAndHeal);

    /** @returns the sentence on the first screen of the lab. */
    async function firstScreen(name: string): Promise<string> {
      const output = await cluster.run('n1', `cluster trace --timeout 60 ${lab.directory()}/${name}`);
      const page = await lab.open(...(/^npx cluster-lab (.*)/m.exec(output)?.[1]?.split(' ') ?? []));
      await page.setViewportSize({ width: 1280, height: 720 });
      const sentence = await page.innerText('.headline p');
      await lab.screenshot(page, `real-${name}`);
      await page.close();
      return sentence;
    }

    test.each([
      ['disk', 'slow disk', 'had a slow disk'],
      ['apply', 'slow apply', 'applied the Raft log slowly'],
    ])('the %s of a follower is slow', async (fault, problem, sentence) => {
      cluster.write(follower, 'fault', fault);
      await expect.poll(problems, patiently).toEqual([expect.stringMatching(`^${follower}: ${problem}: `)]);
      expect(await firstScreen(fault)).toMatch(new RegExp(`^${follower} ${sentence} for at least`));
      expect(cluster.read(follower, 'log').split(`${problem}: `)).toHaveLength(2);
    });

    test('a participant never finishes', async () => {
      cluster.write(follower, 'fault', 'participant');
      await cluster.run(follower, 'sleep 1; kill -HUP $(cat pid)');
      await expect
        .poll(problems, patiently)
        .toEqual([expect.stringMatching(`^${follower}: participants: billing cannot finish`)]);
      expect(await firstScreen('participant')).toMatch(
        new RegExp(`^${follower}: participant cannot finish a transaction`),
      );
    });

    test('packets to a follower are lost', async () => {
      const leader = /^(n\d).* leader /m.exec(await status())?.[1] ?? '';
      await cluster.hosts.network.cut(leader, follower);
      await expect.poll(() => status(follower), patiently).toMatch(/no leader for [2-9]\d{4} ms/);
      await cluster.hosts.network.heal();
      await cluster.untilReady();
      expect(await firstScreen('one-way')).toContain(`packets from ${leader} to ${follower} were lost`);
    });

    test('heavy queries overload all nodes', async () => {
      for (const id of cluster.ids) cluster.write(id, 'fault', 'overload');
      await expect.poll(async () => (await status()).match(/^n\d: overloaded/gm), patiently).toHaveLength(3);
      for (const id of cluster.ids) cluster.write(id, 'fault', '');
      expect(await firstScreen('overload')).toMatch(/^n1, n2, n3 could not keep up with queries/);
    });
  },
);
