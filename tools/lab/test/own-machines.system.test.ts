/** The packed lab in Chromium, on machines and worlds of a user. */
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { root } from '@cluster/e2e/testing';
import type { Page } from 'playwright-core';
import { describe, expect, test } from 'vitest';
import { executablePath } from '@cluster/e2e/testing/chromium';
import { patiently, usePackedLab } from './packed-lab.ts';

/** Two versions of a machine with nested and parallel states, under the ID of one of ours. */
const record = `
import { writeFileSync } from 'node:fs';
import { encodeTrace, MachineCore } from '@cluster/core';
import { runCore, World } from '@cluster/sim';
import { createMachine } from 'xstate';

const doorWith = (ringing) => createMachine({
  id: 'raft.role',
  initial: 'shut',
  states: {
    shut: { on: { KNOCK: 'open' } },
    open: {
      type: 'parallel',
      on: { SHUT: 'shut' },
      states: {
        light: { initial: 'off', states: { off: { on: { SWITCH: 'on' } }, on: {} } },
        bell: { initial: 'off', states: { off: { on: { RING: ringing } }, [ringing]: { on: { SLAM: '#shut' } } } },
      },
    },
    locked: { id: 'shut', type: 'final' },
  },
});
const world = new World({ seed: 1, trace: true });
for (const [name, ringing] of [['old', 'ringing'], ['new', 'chiming']])
  world.spawn(name, (ports) => {
    const tell = runCore(ports, new MachineCore(doorWith(ringing)), () => {});
    ports.clock.setTimer(10, () => ['KNOCK', 'RING'].forEach((type) => tell({ type })));
    return {};
  });
world.runFor(100);
writeFileSync('door.cltrace', encodeTrace(world.trace()));`;

const example = (name: string): string => readFileSync(join(root, 'tools/worlds/examples', name), 'utf8');
const activeStates = (page: Page): Promise<string[]> =>
  page.locator('.state.active > .title').allTextContents();
const forkButtons = ['Crash', 'Futures', 'Find the turning point'];
const areEnabled = (page: Page): Promise<boolean[]> =>
  Promise.all(forkButtons.map((name) => page.getByRole('button', { name, exact: true }).isEnabled()));

describe.skipIf(executablePath === undefined)('own machines (skipped without Chromium)', () => {
  const lab = usePackedLab([
    'sim',
    'manager',
    'balancer',
    'health',
    'leases',
    'raft',
    'sessions',
    'swim',
    'transactions',
    'transport',
  ]);
  const failure = '.cluster/failures/locks-2.cltrace';

  test('each node is drawn with its own version of a machine, nested and parallel states included', async () => {
    lab.write({ 'record.mjs': record });
    await lab.run('node', 'record.mjs');
    const page = await lab.open('door.cltrace');
    await page.getByText('Trace of a simulation with seed 1').waitFor();
    await page.press('body', 'End');
    for (const [node, ringing] of [
      ['old', 'ringing'],
      ['new', 'chiming'],
    ] as const) {
      await page.selectOption('[aria-label=Node]', node);
      await expect
        .poll(() => activeStates(page), patiently)
        .toEqual(['open', 'light', 'off', 'bell', ringing]);
    }
    await lab.screenshot(page, 'door');
    await page.getByText('it does not say how to repeat its simulation').waitFor();

    await page.locator('.state .title', { hasText: 'chiming' }).click({ modifiers: ['Shift'] });
    for (const key of ['Home', '>']) await page.press('body', key);
    await page.locator('.breakpoints .hit').waitFor();
    expect(await page.innerText('.details h3')).toBe('new ring');
  });

  test('a bare trace is drawn, with the reason why it cannot be forked', async () => {
    lab.write({ 'locks.ts': example('locks.ts') });
    await expect(lab.run('cluster-sim', './locks.ts', '--seeds', '2')).rejects.toThrow('FAILED locks');
    const page = await lab.open(failure);
    await page.getByText('also pass its world: npx cluster-lab ./locks.ts').waitFor();
    expect(await areEnabled(page)).toEqual([false, false, false]);
    await page.selectOption('[aria-label=Node]', 'server');
    await page.getByLabel('Statechart lock').waitFor();
    await lab.screenshot(page, 'bare');
  });

  test('with its world file, a trace has futures, a turning point and forks', async () => {
    const page = await lab.open('./locks.ts', failure);
    await expect.poll(() => areEnabled(page), patiently).toEqual([true, true, true]);
    await page.getByRole('button', { name: 'Futures' }).click();
    await page.getByRole('button', { name: /Stop: [1-9]\d* futures/ }).click();
    await page.getByText(/\d+ futures: /).waitFor();
    await page.getByRole('button', { name: 'Find the turning point' }).click();
    await page.getByText('Without this message, grant from server to').waitFor();
    await page.getByRole('button', { name: 'Crash', exact: true }).click();
    await page.getByRole('button', { name: /^↳ \w+ crashes/ }).waitFor();
    expect(await page.innerText('.details')).toContain('crashes');
  });

  test('a world on the manager runs in the page', async () => {
    lab.write({ 'tickets.ts': example('tickets.ts') });
    const page = await lab.open('./tickets.ts');
    await page.getByText('Invariant violated: a ticket is sold once').waitFor();
    expect(await page.locator('.nodes tbody tr').count()).toBe(3);
  });

  test('a file that cannot run in a browser is refused with the reason', async () => {
    lab.write({
      'disk.ts': `import { readFileSync } from 'node:fs';\nexport default { run: readFileSync };`,
      'empty.ts': 'export const one = 1;',
    });
    await expect(lab.run('cluster-lab', './disk.ts')).rejects.toThrow(
      /LAB_TRACE_REFUSED.*disk.ts:1: Could not resolve "node:fs"/,
    );
    const page = await lab.open('./empty.ts');
    await page.getByText('Cannot load empty.ts: it exports neither a world').waitFor();
  });
});
