/** Three incidents on packed nodes that are configured as in `deploy/`. Only `cluster trace` and the lab are used to explain them. */
import type { ClusterStatus } from '@cluster/manager';
import { packTimeoutMs } from '@cluster/e2e/testing';
import { GuideCluster, lacksNamespaces } from '@cluster/e2e/testing/cluster';
import type { Locator, Page } from 'playwright-core';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { executablePath } from '@cluster/e2e/testing/chromium';
import { patiently, usePackedLab } from './packed-lab.ts';

/** Preloaded into every node: harmless stalls, and a bug that SIGURG triggers. */
const faults = `
import { isMainThread } from 'node:worker_threads';
if (isMainThread && !process.send) {
  setInterval(() => Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 160), 1500).unref();
  process.on('SIGURG', () => { throw new TypeError('injected bug'); });
}`;

/** Only a program can hold a lock, so n1 embeds its manager. */
const application = `
import { ClusterNetworkManager, saveCrashTrace, settings } from '@cluster/manager/node';
import { sqlite } from '@cluster/sql';
const manager = await ClusterNetworkManager.create({ ...(await settings()), database: sqlite({ dir: 'shop/sql' }) });
process.on('uncaughtExceptionMonitor', (error) => saveCrashTrace(manager, error));
process.on('SIGHUP', async () => {
  const { signal } = await manager.locks.acquire('nightly-report', { timeoutMs: 120_000 });
  signal.addEventListener('abort', () => console.log('application: lost the lock'));
  console.log('application: holds the lock');
});
await manager.start();`;

const entriesOf = (page: Page, hasText: RegExp): Locator =>
  page.getByRole('list', { name: 'What went wrong' }).getByRole('listitem').filter({ hasText });

const causesOn = (page: Page): Promise<string[]> =>
  page.getByRole('button', { name: /cause: /, includeHidden: true }).allTextContents();

describe.skipIf(executablePath === undefined || lacksNamespaces)(
  'a deployed cluster (skipped without Chromium or network namespaces)',
  { timeout: 400_000 },
  () => {
    const lab = usePackedLab([]);
    let cluster: GuideCluster;

    beforeAll(async () => {
      cluster = await GuideCluster.create();
      await cluster.run('client', 'cluster certs certs --cluster shop --nodes n1,n2,n3');
      cluster.write('n1', 'application.mjs', application);
      for (const id of cluster.ids) {
        cluster.copySecrets(id);
        cluster.write(id, 'faults.mjs', faults);
        await cluster.configure(id);
        const program = id === 'n1' ? 'application.mjs' : '../node_modules/.bin/cluster node';
        await cluster.start(id, `node --import ./faults.mjs ${program}`);
      }
      await cluster.untilReady();
    }, packTimeoutMs);
    afterAll(() => cluster.hosts.remove());

    const untilLogged = (id: string, text: string): Promise<void> =>
      expect.poll(() => cluster.read(id, 'log'), patiently).toContain(text);

    async function leaderSeenBy(id: string): Promise<string | null> {
      const { output } = await cluster.hosts.on(id).type('cluster status --json');
      return (JSON.parse(output) as ClusterStatus).leaderId;
    }

    /** Streams the traces as through `kubectl exec`, and runs the printed command. The first click expands the list. */
    async function investigate(): Promise<Page> {
      const output = await cluster.run(
        'client',
        `ssh n2 cluster trace - --data shop --timeout 60 | tar xf - -C ${lab.directory()}`,
      );
      expect(output).toContain('Saved the traces of n1, n2, n3');
      const page = await lab.open(...(/^npx cluster-lab (.*)/m.exec(output)?.[1]?.split(' ') ?? []));
      await page.setViewportSize({ width: 1280, height: 720 });
      await entriesOf(page, /./).first().waitFor();
      for (const more of await page.getByRole('button', { name: /^Show \d+ more/ }).all()) await more.click();
      // The short stalls cause nothing, only n1 is partitioned, and no node shuts down.
      const falseCause = /cause: .*(stalled for 0\.[0-4]|partition(?!.*n1)|shut down)/;
      expect(await entriesOf(page, falseCause).allInnerTexts()).toEqual([]);
      return page;
    }

    test('a lock is lost in a partition', async () => {
      const { network } = cluster.hosts;
      await cluster.run('n1', 'kill -HUP $(cat pid)');
      await untilLogged('n1', 'application: holds the lock');
      await Promise.all(['n2', 'n3'].flatMap((id) => [network.cut('n1', id), network.cut(id, 'n1')]));
      await untilLogged('n1', 'application: lost the lock');
      await expect.poll(() => leaderSeenBy('n2'), patiently).toMatch(/n[23]/);
      const alone = await cluster.run('n1', 'cluster trace --timeout 2');
      await network.heal();
      expect(alone).toMatch(/cannot collect from n2[^]*cannot collect from n3[^]*Saved the traces of n1 in/);
      await cluster.untilReady();

      const page = await investigate();
      const cause = entriesOf(page, /lock lost/).getByRole('button', { name: /cause/ });
      expect(await cause.innerText()).toMatch(/network partition.*n1/);
      await cause.click();
      await lab.screenshot(page, 'lost-lock');
      expect((await causesOn(page)).join('\n')).not.toMatch(/restarted|failed:/);
    });

    test('the leader crashes with an exception', async () => {
      const leader = (await leaderSeenBy('n2')) as string;
      const others = cluster.ids.filter((id) => id !== leader);
      await cluster.run(leader, 'kill -URG $(cat pid)');
      await untilLogged(leader, 'TypeError: injected bug');
      await cluster.sql(others[0] as string, 'CREATE TABLE t (a)');
      await cluster.run(leader, 'systemctl restart cluster');
      await cluster.untilReady();

      const page = await investigate();
      const elections = entriesOf(page, new RegExp(`replacing ${leader}.*group: data`));
      // The earlier entries are listed below the current ones.
      const current = elections.and(
        page.getByLabel('What went wrong', { exact: true }).getByRole('listitem'),
      );
      const election = ((await current.count()) > 0 ? current : elections).last();
      const cause = election.getByRole('button', { name: /cause/ });
      expect(await cause.innerText()).toMatch(new RegExp(`${leader} .*TypeError`));
      await cause.click();
      await expect.poll(() => page.innerText('.details'), patiently).toContain('faults.mjs');
      await lab.screenshot(page, 'crash');
      expect((await causesOn(page)).join('\n')).not.toMatch(
        new RegExp(`(${others.join('|')}):? (restarted|failed)`),
      );
    });

    test('a rolling restart halts', async () => {
      const { output } = await cluster.hosts.on('n1').type("cluster restart --soak 0 --run 'exit 7'");
      const [reason = output] = /n\d was not restarted: the command exited with code 7/.exec(output) ?? [];

      const page = await investigate();
      const entry = entriesOf(page, /rolling restart halted/);
      expect(await entry.innerText()).not.toContain('cause: ');
      await entry.getByRole('button').first().click();
      await lab.screenshot(page, 'halted-restart');
      await expect.poll(() => page.innerText('.details'), patiently).toContain(reason);
    });
  },
);
