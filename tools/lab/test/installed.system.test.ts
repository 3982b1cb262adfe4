/** The lab as a user gets it: packed, and installed in an empty project beside `core` and `raft`. */
import { spawnSync } from 'node:child_process';
import { readdirSync, symlinkSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { installPacked, packTimeoutMs, type Project, root } from '@cluster/e2e/testing';
import { afterAll, beforeAll, expect, onTestFinished, test } from 'vitest';
import { executablePath, launch } from '@cluster/e2e/testing/chromium';

const cluster = `
import { mkdtempSync } from 'node:fs';
import { startRaft } from '@cluster/raft/node';

const voters = ['a', 'b', 'c'];
const stateMachine = {
  restore: (done) => done({ ok: true, value: { appliedIndex: 0, sessions: [] } }),
  apply: ({ entries }, done) => done({ ok: true, value: entries.map(({ command }) => command) }),
};

export async function elect(options) {
  const receivers = new Map();
  const start = (nodeId) => {
    const channel = {
      send: (to, bytes) => void setImmediate((copy) => receivers.get(to)?.(nodeId, copy), bytes.slice()),
      onMessage: (receive) => void receivers.set(nodeId, receive),
    };
    return startRaft({ nodeId, voters, dataDir: mkdtempSync('data-'), ...options }, { channel, stateMachine });
  };
  const nodes = await Promise.all(voters.map(start));
  while (nodes[0].status().leaderId === null) await new Promise((resolve) => setTimeout(resolve, 20));
  return nodes;
}`;

const record = `
import { elect } from './cluster.mjs';
const nodes = await elect({ trace: true });
await Promise.all(nodes.map((node) => node.stop()));
for (const [index, node] of nodes.entries()) await node.dumpTrace(index + '.cltrace');`;

const traces = ['0.cltrace', '1.cltrace', '2.cltrace'];
let project: Project;

function write(files: Readonly<Record<string, string>>): void {
  for (const [name, text] of Object.entries(files)) writeFileSync(join(project.directory, name), text);
}

/** Runs a program of the project without this repository's environment. */
function run(
  program: string,
  ...args: readonly string[]
): { status: number | null; stdout: string; stderr: string } {
  const env = {
    PATH: process.env['PATH'],
    HOME: project.directory,
    NO_COLOR: '1',
    npm_config_offline: 'true',
    npm_config_update_notifier: 'false',
  };
  return spawnSync(program, args, { cwd: project.directory, encoding: 'utf8', env });
}

beforeAll(async () => {
  project = await installPacked(['core', 'raft', 'lab']);
  write({ 'cluster.mjs': cluster, 'record.mjs': record });
  await project.run('record.mjs');
}, packTimeoutMs);
afterAll(() => project.remove());

test.skipIf(executablePath === undefined)(
  'npx cluster-lab shows a recorded leader election, stops at a breakpoint and steps back (skipped without Chromium)',
  async () => {
    const { status, stdout, stderr } = run('npx', 'cluster-lab', ...traces);
    expect({ status, stderr }).toEqual({ status: 0, stderr: '' });
    const browser = await launch();
    onTestFinished(() => browser.close());
    const page = await browser.newPage();
    await page.goto(stdout.trim());
    await page.getByRole('button', { name: traces.join(' + ') }).waitFor();
    const activeStates = (): Promise<string[]> => page.locator('.state.active > .title').allTextContents();

    await page.getByLabel('Add a breakpoint').fill('state=leader');
    await page.keyboard.press('Enter');
    await page.getByRole('button', { name: 'Next hit' }).click();
    await page.locator('.breakpoints .hit').waitFor();
    expect(await page.innerText('.details')).toContain('candidate → leader');
    expect(await activeStates()).toContain('leader');
    expect(await page.locator('.nodes tbody tr').count()).toBe(3);

    await page.selectOption('[aria-label=Node]', await page.inputValue('[aria-label=Node]'));
    await page.getByRole('button', { name: 'Step back' }).click();
    await expect.poll(activeStates).toContain('candidate');

    await page.getByRole('button', { name: 'Source' }).click();
    await page.getByLabel('Guards and actions').getByRole('button').first().click();
    expect(await page.innerText('dialog.source header')).toContain('@cluster/raft/src/');
    await page.keyboard.press('Escape');

    await page.selectOption('[aria-label=Scenario]', 'An election');
    await page.getByRole('button', { name: 'An election', exact: true }).waitFor();
  },
);

test('the terminal stepper merges the traces, and links a vote to the node that sent it', () => {
  const { stdout } = run(
    'npx',
    'cluster-lab',
    'step',
    ...traces,
    '--break',
    'event=voteRequest',
    '--at',
    '1',
  );
  const [, receiver, sender] = /ms {2}(\w)\/raft[^]*?cause +seq \d+ {2}(\w)\/raft/.exec(stdout) ?? [];
  expect([receiver, sender]).toEqual([expect.stringMatching(/[abc]/), expect.stringMatching(/[abc]/)]);
  expect(sender).not.toBe(receiver);
});

test('with one line of set-up, a failing Vitest test leaves a trace and prints the command that opens it', () => {
  symlinkSync(join(root, 'node_modules/vitest'), join(project.directory, 'node_modules/vitest'));
  write({
    'vitest.config.mjs': `export default { test: { setupFiles: ['@cluster/lab/vitest'] } };`,
    'election.test.mjs': `
      import { expect, test } from 'vitest';
      import { elect } from './cluster.mjs';
      test.for([['passes', 3], ['fails, with "quotes"', 4]])('%s', { timeout: 50_000 }, async ([, count]) => {
        const nodes = await elect();
        await Promise.all(nodes.map((node) => node.stop()));
        expect(nodes).toHaveLength(count);
      });`,
  });
  const { status, stderr } = run(process.execPath, 'node_modules/vitest/vitest.mjs', 'run');
  const [, path = ''] = /npx cluster-lab (\S+)/.exec(stderr) ?? [];
  expect([status, path]).toEqual([1, expect.stringContaining('election-fails')]);
  expect(readdirSync(join(project.directory, '.cluster/failures'))).toHaveLength(1);
  const { stdout } = run('npx', 'cluster-lab', 'step', path, '--break', 'state=leader');
  expect(stdout).toMatch(/steps of a, b, c\n[^]*candidate → leader/);
});
