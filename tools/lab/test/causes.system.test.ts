/** From a failure to its fault with the keys `c` and `e`, and with the search for the turning point, in a real Chromium. */
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { pathToFileURL } from 'node:url';
import { encodeTrace } from '@cluster/core';
import { executablePath, launch } from '@cluster/e2e/testing/chromium';
import * as lab from '@cluster/worlds/lab';
import type { Browser, Page } from 'playwright-core';
import { afterAll, afterEach, beforeAll, describe, expect, test } from 'vitest';
import { buildPage } from '../src/index.ts';
import { OpenRun } from '../src/page/run/open-run.ts';
import { direct, scenarios } from '../src/page/scenarios.ts';
import { useSimulator } from '../src/page/simulator.ts';
import { recordCluster } from './live-cluster.ts';
import { failureOf } from './scenario-failures.ts';

useSimulator(lab);

describe.skipIf(executablePath === undefined)(
  'causes (skipped without Chromium)',
  { timeout: 240_000 },
  () => {
    const directory = mkdtempSync(join(tmpdir(), 'cluster-lab-'));
    const file = join(directory, 'lab.html');
    const errors: string[] = [];
    let browser: Browser;
    let page: Page;

    beforeAll(async () => {
      writeFileSync(file, await buildPage([]));
      browser = await launch();
    }, 240_000);
    afterEach(async () => {
      await page.close();
      if (errors.length > 0) throw new Error(errors.splice(0).join('\n'));
    });
    afterAll(async () => {
      await browser.close();
      rmSync(directory, { recursive: true });
    });

    async function visit(address: string): Promise<void> {
      page = await browser.newPage({ viewport: { width: 1440, height: 900 } });
      page.setDefaultTimeout(30_000);
      page.on('pageerror', (error) => errors.push(String(error)));
      await page.goto(pathToFileURL(file).href + address);
      await page.waitForFunction(() => globalThis.clusterLabSimulator !== undefined);
      if (address !== '') await page.locator('.details h3').waitFor();
    }

    async function screenshot(name: string): Promise<void> {
      const into = process.env['LAB_SCREENSHOTS'];
      if (into !== undefined) await page.screenshot({ path: join(into, `${name}.png`) });
    }

    const heading = (): Promise<string> => page.innerText('.details h3');

    /** Presses a key until the panel stays the same, or shows `until`. @returns the headings on the way. */
    async function follow(key: string, until?: RegExp): Promise<string[]> {
      const headings = [await heading()];
      while (until?.test(headings.at(-1) ?? '') !== true) {
        const before = await page.innerText('.details');
        await page.press('body', key);
        if ((await page.innerText('.details')) === before) break;
        headings.push(await heading());
      }
      return headings;
    }

    async function runTo(breakpoint: string, key = '>'): Promise<void> {
      const before = await page.innerText('.details');
      await page.fill('#breakpoint', breakpoint);
      await page.press('#breakpoint', 'Enter');
      await page.press('#breakpoint', 'Escape');
      await page.press('body', key);
      await expect.poll(() => page.innerText('.details'), { timeout: 60_000 }).not.toBe(before);
    }

    async function injectIntoLeader(button: string): Promise<string> {
      await visit('#seed=1&world=raft&nodes=5&at=500');
      const run = new OpenRun('', lab.openRun({ world: 'raft', seed: 1, nodes: 5 }));
      run.advanceToSeq(500);
      const leader = run.log.nodes.find((node) => run.log.statusAt(node, Infinity).status === 'leader') ?? '';
      await page.press('body', leader.slice(1));
      await page.getByRole('button', { name: button, exact: true }).click();
      await page.press('body', 'Escape');
      await runTo('state=leader');
      return leader;
    }

    test('c leads from a new leader to the crash, and e back to the election', async () => {
      const leader = await injectIntoLeader('Crash');
      await follow('c', /election timeout/);
      expect(await page.innerText('.details')).toContain(`No heartbeat arrived from the leader ${leader}.`);
      await screenshot('cause-timeout');
      expect((await follow('c')).slice(1)).toEqual([`${leader} crashes`, `crash ${leader}`]);
      await page.press('body', 'e');
      expect(await heading()).toBe(`${leader} crashes`);
      expect(await page.innerText('.details')).toMatch(/→ n\d election timeout/);
      await screenshot('cause-crash');
    });

    test('c leads from a new leader through the lost heartbeat to the isolation', async () => {
      const leader = await injectIntoLeader('Isolate');
      await follow('c', new RegExp(`^append ${leader} → `));
      expect(await page.innerText('.details')).toContain('was lost at a cut link');
      await screenshot('cause-message');
      expect((await follow('c')).slice(1)).toEqual([expect.stringMatching(`^partition: ${leader} \\|`)]);
      expect((await follow('e', /timeout/)).slice(1)).toEqual([
        expect.stringMatching(/ → /),
        expect.stringMatching(/election timeout$/),
      ]);
    });

    test('c leads from a dead SWIM member to its crash', async () => {
      await visit('#seed=1&world=swim&nodes=5&at=500');
      await page.press('body', '2');
      await page.press('body', 'k');
      await page.press('body', 'Escape');
      await runTo('state=dead');
      expect((await follow('c')).slice(-2)).toEqual(['n2 crashes', 'crash n2']);
    });

    test.each(scenarios)('c leads from the failure of "$name" to its fault', async (scenario) => {
      const run = direct(scenario);
      run.advance(run.playsUntilMs + 1500);
      const { failure, root } = failureOf(scenario.name);
      const { world, seed, ...others } = run.spec as lab.LabSpec;
      const fields = Object.entries({ ...others, seed, at: run.log.steps[failure(run.log)]?.seq });
      const address = new URLSearchParams([
        ['world', world],
        ...fields.map(([key, value]) => [key, JSON.stringify(value)]),
      ]);
      await visit(`#${address.toString()}`);
      expect((await follow('c')).at(-1)).toMatch(root);
    });

    test('c leads from the election of real nodes to the connection that the kill has ended', async () => {
      const { traces, leader } = await recordCluster();
      const survivors = [...traces].filter(([name]) => name !== leader);
      for (const [name, records] of survivors) writeFileSync(join(directory, name), encodeTrace(records));
      await visit('');
      await page.setInputFiles(
        '#files',
        survivors.map(([name]) => join(directory, name)),
      );
      await page.getByRole('button', { name: 'Step through the machines' }).click();
      await page.press('body', 'End');
      await runTo('state=leader', '<');
      await follow('c');
      expect(await page.innerText('.details')).toContain('TRANSPORT_CONNECTION_LOST');
      await screenshot('cause-real');
    });

    test('the turning point of "Herding on a slow node" is the slowdown', async () => {
      await visit('');
      await page.selectOption('[aria-label=Scenario]', 'Herding on a slow node');
      await page.getByRole('button', { name: 'Find the turning point' }).click();
      await page
        .getByText(/Without this fault, slowdown of n3 at [\d.]+ ms, the run would have passed/)
        .waitFor({ timeout: 200_000 });
      expect(await heading()).toBe('slowdown of n3');
      await screenshot('turning-point');
    });
  },
);
