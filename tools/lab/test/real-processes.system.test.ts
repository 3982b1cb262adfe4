/** The packed lab in Chromium, on three real processes of which the leader is killed. */
import { bundleForProject, Remote, Supervisor } from '@cluster/programs';
import type { Page } from 'playwright-core';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { executablePath } from '@cluster/e2e/testing/chromium';
import { patiently, usePackedLab } from './packed-lab.ts';

/** A node with two packages, and so with two live URLs and two traces. The parent relays its Raft messages. */
const node = `
import { startRaft } from '@cluster/raft/node';
import { startSwim } from '@cluster/swim/node';
import { serveParent, tellParent } from './programs/child.mjs';

const nodeId = process.argv[2];
let receive;
const channel = {
  send: (to, bytes) => tellParent({ kind: 'raft', to, bytes }),
  onMessage: (listener) => void (receive = listener),
};
const stateMachine = { apply: () => undefined, snapshot: () => new Uint8Array(), restore: () => undefined };
const swim = await startSwim({ name: nodeId, bind: '127.0.0.1:0', inspect: true });
const raft = await startRaft({ nodeId, voters: ['a', 'b', 'c'], dataDir: nodeId, inspect: true }, { channel, stateMachine });
serveParent({
  deliver: ({ from, bytes }) => void receive(from, bytes),
  urls: () => [raft.inspectUrl, swim.inspectUrl],
  leader: () => raft.status().leaderId,
  dump: () => Promise.all([raft.dumpTrace(nodeId + '-raft.cltrace'), swim.dumpTrace(nodeId + '-swim.cltrace')]),
});`;

type Node = Remote<{ readonly kind: 'raft'; readonly to: string; readonly bytes: Uint8Array }>;

/**
 * What the page shows at its current step. The ring and the timeline are canvases, so their texts are intercepted while they are redrawn.
 */
const shown = (page: Page): Promise<Record<'table' | 'ring' | 'timeline', readonly string[]>> =>
  page.evaluate(() => {
    const [ring, timeline] = ['.ring canvas', '.time canvas'].map((selector) => {
      const texts: string[] = [];
      const pen = document
        .querySelector<HTMLCanvasElement>(selector)
        ?.getContext('2d') as CanvasRenderingContext2D;
      pen.fillText = (text, x, y) => {
        texts.push(text);
        CanvasRenderingContext2D.prototype.fillText.call(pen, text, x, y);
      };
      return texts;
    }) as [string[], string[]];
    document.querySelector<HTMLElement>('[aria-label="Light or dark"]')?.click();
    return {
      ring,
      timeline,
      table: [...document.querySelectorAll<HTMLElement>('.nodes tbody tr')].map((row) => row.innerText),
    };
  });

describe.skipIf(executablePath === undefined)('three processes and a kill (skipped without Chromium)', () => {
  const lab = usePackedLab(['raft', 'swim']);
  let processes: Supervisor;
  const nodes = new Map<string, Node>();
  const call = <T>(name: string, method: string, argument?: unknown): Promise<T> =>
    (nodes.get(name) as Node).call(method, argument);
  const names = ['a', 'b', 'c'];
  const traces: string[] = [];
  let killed = '';
  beforeAll(() => void (processes = Supervisor.isolated(lab.directory())));
  afterAll(() => processes.killAll());

  async function leaderOtherThan(old: string): Promise<string> {
    let leader = '';
    const asked = old === 'a' ? 'b' : 'a';
    await expect
      .poll(async () => (leader = (await call<string | null>(asked, 'leader')) ?? old), patiently)
      .not.toBe(old);
    return leader;
  }

  async function expectOneLeader(page: Page): Promise<void> {
    const since = /^no data since \d\d:\d\d:\d\d$/;
    await expect
      .poll(async () => {
        const { ring, timeline, table } = await shown(page);
        return {
          leaders: ring.filter((text) => text === 'leader').length,
          ring: ring.some((text) => since.test(text)),
          timeline: timeline.some((text) => since.test(text)),
          table: table.filter((row) => row.includes('no data since')).map((row) => row[0]),
        };
      }, patiently)
      .toEqual({ leaders: 1, ring: true, timeline: true, table: expect.arrayContaining([killed]) });
  }

  async function expectNoSimulatorControls(page: Page): Promise<void> {
    expect(await page.innerText('#page')).not.toMatch(/seed|Only the faults|Crash|Futures/);
  }

  test('live, with two URLs for each node, the killed leader is shown without data', async () => {
    lab.write({ 'node.mjs': node });
    await bundleForProject(lab.directory());
    for (const from of names) {
      // A message to a killed node is lost.
      const remote: Node = new Remote(
        processes.startNode(from, ['node.mjs', from]),
        ({ to, bytes }) => void call(to, 'deliver', { from, bytes }).catch(() => undefined),
      );
      nodes.set(from, remote);
    }
    const urls = await Promise.all(names.map((name) => call<readonly string[]>(name, 'urls')));
    const page = await lab.open('--live', ...urls.flat());
    await page.getByText(/^Live: [abc, ]{7}; receiving from 6 of 6 URLs/).waitFor();
    await expectNoSimulatorControls(page);
    expect(await page.getByRole('button', { name: 'Copy link' }).count()).toBe(0);

    killed = await leaderOtherThan('');
    traces.push(...(await call<readonly string[]>(killed, 'dump')));
    await nodes.get(killed)?.kill();
    await leaderOtherThan(killed);
    await expectOneLeader(page);
    await page.getByText('receiving from 4 of 6 URLs').waitFor();
    await page.selectOption('[aria-label=Node]', killed);
    await page.getByText(/^Last known state: no data since/).waitFor();
    await lab.screenshot(page, 'live');
    await page.getByRole('button', { name: 'Continue in the simulator' }).click();
    await page.getByText(/^Simulation of [abc, ]+ continued from their checkpoints/).waitFor();
    await page.close();
  });

  test('the same holds in the merged traces, which still show it as the leader before the kill', async () => {
    for (const name of names)
      if (name !== killed) traces.push(...(await call<readonly string[]>(name, 'dump')));
    await processes.killAll();
    const page = await lab.open(...traces);
    await page.getByText(/^Trace of [abc, ]{7}, recorded from \d\d:/).waitFor();
    await expectNoSimulatorControls(page);
    expect(await page.getByRole('button', { name: 'Copy link' }).count()).toBe(1);
    await page.getByRole('button', { name: 'Step through the machines' }).click();
    await page
      .getByRole('button', { name: new RegExp(`cause unknown: the trace of ${killed} ends at`) })
      .first()
      .waitFor();
    // Under a long list, the ring is too small for its labels.
    await page.getByRole('heading', { name: 'What went wrong' }).click();
    // The election of the successor.
    await page.fill('#breakpoint', 'state=leader');
    await page.press('#breakpoint', 'Enter');
    for (const key of ['End', '<']) await page.press('body', key);
    await page.locator('.breakpoints .hit').waitFor();
    await expectOneLeader(page);
    await lab.screenshot(page, 'merged');

    await page.click('.breakpoints .hit');
    await page.fill('#breakpoint', `node=${killed} state=leader`);
    await page.press('#breakpoint', 'Enter');
    await page.press('body', '<');
    await page.locator('.breakpoints .hit').waitFor();
    expect((await shown(page)).table.find((row) => row.startsWith(killed))).toMatch(
      new RegExp(`^${killed}\\t\\d+\\t${killed}\\t`),
    );
  });
});
