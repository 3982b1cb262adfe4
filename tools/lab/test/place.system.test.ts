/** In a real Chromium at 1280×800: incomplete traces, the address, and what the page says instead of ignoring something. */
import { mkdirSync, mkdtempSync, readdirSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { constants, gunzipSync, gzipSync } from 'node:zlib';
import { exportedMachines, workspaceRoot } from '@cluster/check';
import { encodeTrace, type TraceStep } from '@cluster/core';
import { traceHeader } from '@cluster/core/internal';
import { definitionOf } from '@cluster/core/support';
import { executablePath, launch } from '@cluster/e2e/testing/chromium';
import { labCommand } from '@cluster/lab/node/internal';
import { type LabSpec, openRun } from '@cluster/worlds/lab';
import type { Browser, Page } from 'playwright-core';
import { afterAll, afterEach, beforeAll, beforeEach, describe, expect, test } from 'vitest';
import { buildPage } from '../src/index.ts';
import { recordCluster } from './live-cluster.ts';
import { patiently } from './packed-lab.ts';

function simulated(spec: LabSpec, untilMs: number): string {
  const run = openRun(spec);
  run.advance({ untilMs });
  return encodeTrace([run.header, ...run.records]);
}

const stepsIn = (text: string): number => text.match(/^\{"kind":"step".*\}\n/gm)?.length ?? 0;

/** A step of a real node. */
const realStep = (seq: number, fields: Partial<TraceStep>): TraceStep => ({
  kind: 'step',
  seq,
  t: seq,
  at: 1.8e12 + seq,
  node: 'a',
  core: 'raft:0',
  cause: null,
  input: { type: 'TICK' },
  machines: [],
  effects: [],
  ...fields,
});

describe.skipIf(executablePath === undefined)(
  'the page (skipped without Chromium)',
  { timeout: 200_000 },
  () => {
    const folder = mkdtempSync(join(tmpdir(), 'cluster-lab-'));
    const collected = join(folder, 'cluster-trace');
    const errors: string[] = [];
    const text = simulated({ world: 'raft', seed: 1, nodes: 3 }, 2500);
    let html = '';
    let browser: Browser;
    let page: Page;
    let nodes: readonly string[] = [];

    beforeAll(async () => {
      html = await buildPage();
      browser = await launch();
      const { traces } = await recordCluster();
      mkdirSync(join(collected, 'older'), { recursive: true });
      nodes = [...traces.keys()].map((name) => `${name.split('.')[0]}.cltrace.gz`).toSorted();
      for (const [name, records] of traces)
        write(`cluster-trace/${name.split('.')[0]}.cltrace.gz`, gzipSync(encodeTrace(records)));
      write('cluster-trace/older/old.cltrace.gz', gzipSync(text));
      write('cluster-trace/status.json', '{\n  "problems": []\n}\n');
      write('cluster-trace/status.txt', 'healthy\n');
    }, 200_000);
    beforeEach(async () => {
      page = await browser.newPage({
        viewport: { width: 1280, height: 800 },
        permissions: ['clipboard-read', 'clipboard-write'],
      });
      page.setDefaultTimeout(patiently.timeout);
      page.on('pageerror', (error) => errors.push(String(error)));
    });
    afterEach(async () => {
      await page.close();
      if (errors.length > 0) throw new AggregateError(errors.splice(0), 'The page has thrown.');
    });
    afterAll(async () => {
      await browser.close();
      rmSync(folder, { recursive: true });
    });

    function write(name: string, content: string | Uint8Array): string {
      writeFileSync(join(folder, name), content);
      return join(folder, name);
    }

    /** Runs `cluster-lab`. */
    async function command(...args: string[]): Promise<{ url: string; warnings: string }> {
      let [url, warnings] = ['', ''];
      const context = {
        out: (line: string) => void (url += line.trim()),
        err: (line: string) => void (warnings += line),
        terminal: null,
        colour: false,
      };
      await labCommand(context, () => Promise.resolve(html)).parseAsync(
        [...args, '--out', join(folder, 'lab.html')],
        { from: 'user' },
      );
      return { url, warnings };
    }

    const visit = async (hash = ''): Promise<unknown> => page.goto((await command()).url + hash);
    const textOf = async (selector: string): Promise<string> =>
      (await page.locator(selector).allInnerTexts()).join('\n');
    const shows = (selector: string, expected: string | RegExp): Promise<void> =>
      expect.poll(() => textOf(selector), patiently).toMatch(expected);
    const notice = '.banner[role=status]';

    async function screenshot(name: string): Promise<void> {
      const directory = process.env['LAB_SCREENSHOTS'];
      if (directory !== undefined) await page.screenshot({ path: join(directory, `${name}.png`) });
    }

    async function drop(files: readonly string[]): Promise<void> {
      const session = await page.context().newCDPSession(page);
      const data = { items: [], files: [...files], dragOperationsMask: 1 };
      for (const type of ['dragEnter', 'dragOver', 'drop'] as const)
        await session.send('Input.dispatchDragEvent', { type, x: 600, y: 400, data });
    }

    async function addBreakpoint(conditions: string): Promise<void> {
      await page.fill('#breakpoint', conditions);
      await page.press('#breakpoint', 'Enter');
    }

    /** What a user would call the place. */
    const place = (): Promise<string> =>
      textOf(
        '.forks > span, .forks .current, .details h3, .details .place, .breakpoints, .nodes .shown, output b',
      );

    async function reloadsToSamePlace(): Promise<void> {
      const before = await place();
      await page.reload();
      await expect.poll(place, patiently).toBe(before);
    }

    test('the command and the page show every complete step of a truncated or corrupt trace', async () => {
      const gzipped = gzipSync(text);
      const cuts = [1, 20, gzipped.length >> 1].map((lost) => gzipped.subarray(0, -lost));
      const half = text.slice(0, text.length >> 1);
      const flushed = gzipSync(half, { finishFlush: constants.Z_SYNC_FLUSH });
      const corrupt = text.replace(/^\{"kind":"step","seq":200,/m, '\0\0\0');
      const cases: (readonly [content: string | Uint8Array, steps: number, says: string])[] = [
        ...cuts.map((cut) => {
          const intact = gunzipSync(cut, { finishFlush: constants.Z_SYNC_FLUSH }).toString();
          return [cut, stepsIn(intact), 'is truncated'] as const;
        }),
        [half, stepsIn(half), 'is truncated'],
        [Buffer.concat([flushed, Buffer.alloc(999, 255)]), stepsIn(half), 'has corrupt gzip data'],
        [Buffer.concat([gzipped, Buffer.from('connection closed')]), stepsIn(text), 'has corrupt gzip data'],
        [
          Buffer.concat([gzipSync(half), gzipSync(text.slice(half.length))]).subarray(0, -1),
          stepsIn(text),
          'is truncated',
        ],
        [corrupt, stepsIn(text) - 1, 'has an invalid record at line'],
      ];
      await visit();
      for (const [at, [content, steps, says]] of cases.entries()) {
        const file = write(`${at}.cltrace.gz`, content);
        const expected = new RegExp(`${at}.cltrace.gz ${says}.* Its ${steps} complete steps are shown`);
        expect((await command(file)).warnings).toMatch(expected);
        await page.setInputFiles('#files', file);
        await shows(notice, expected);
      }
    });

    test('bad files do not keep the others from opening, and a breakpoint hit does not hide the notice', async () => {
      const files = [
        write('empty.cltrace', ''),
        write('cut.cltrace.gz', gzipSync(text).subarray(0, -20)),
        write('notes.txt', 'hello\n'),
        write('whole.cltrace', text),
      ];
      const expected = /empty.cltrace: it is empty.*notes.txt: its first line.*cut.cltrace.gz is truncated/;
      const { url, warnings } = await command(...files, '--break', 'state=leader');
      expect(warnings.replaceAll('\n', ' ')).toMatch(expected);
      await page.goto(url);
      await shows('.details', 'candidate → leader');
      await shows(notice, expected);
      await screenshot('bad-files');
      await visit();
      await drop(files);
      await shows(notice, expected);
      await shows('.forks > span', /^cut.cltrace.gz\s*×\s*whole.cltrace\s*×$/);
    });

    test('what `cluster trace` has written opens as DIR and DIR/*, also when dropped', async () => {
      const all = readdirSync(collected).map((name) => join(collected, name));
      for (const given of [[collected], all]) {
        const { url, warnings } = await command(...given);
        await page.goto(url);
        await shows('.forks .current', nodes.join(' + '));
        expect([warnings, await textOf(notice)]).toEqual(['', '']);
        await visit();
        await drop(given);
        await shows('.forks .current', nodes.join(' + '));
        expect(await textOf(notice)).toBe('');
      }
      await screenshot('directory');
    });

    test('a reload returns to the step, the forks and the breakpoints of a simulation, and Copy link closes nothing', async () => {
      await visit('#seed=1&world=raft&nodes=5&at=500');
      await shows('.details .place', 'step 500 ');
      for (const key of ['3', 'k']) await page.press('body', key);
      await addBreakpoint('state=leader');
      await page.press('body', '>');
      for (const key of ['1', 'k']) await page.press('body', key);
      await page.getByRole('button', { name: '↳ n3 crashes' }).click();
      await page.press('body', 'ArrowRight');
      await reloadsToSamePlace();
      const before = await place();
      expect(before).toMatch(/raft, seed 1[^]*↳ n3 crashes[^]*↳ n1 crashes[^]*state=leader/);
      await page.getByRole('button', { name: 'Copy link' }).click();
      await shows(notice, 'has been copied');
      expect(await place()).toBe(before);
      await screenshot('forks');
      const link = await page.evaluate(() => navigator.clipboard.readText());
      await expect.poll(() => page.url(), patiently).toBe(link);
      await page.goto('about:blank');
      await page.goto(link);
      await expect.poll(place, patiently).toBe(before);
      await page.getByRole('button', { name: '↳ n1 crashes' }).click();
      await page.press('body', 'End');
      await shows('.nodes .down', /n1[^]*n3/);
    });

    test('a reload returns to a step after the first minute, and to a comparison with a passing run', async () => {
      await visit('#seed=1&world=swim&nodes=2&ms=70000');
      await shows('output b', '70,000.0 ms');
      await page.fill('[aria-label=Time]', '69000');
      await page.press('body', 'ArrowRight');
      await reloadsToSamePlace();
      await page.goto('about:blank');
      await visit('#seed=1&world=swim&faults=true&mutant="refutationsIgnored"&ms=60000');
      await page.getByRole('button', { name: 'Find the turning point' }).click();
      const comparison = page.getByLabel('Comparison with a passing run');
      const before = await comparison.innerText();
      await reloadsToSamePlace();
      expect(await comparison.innerText()).toBe(before);
    });

    test('a reload returns to the step of an embedded trace, or to its incident', async () => {
      const { url } = await command(collected, '--break', 'state=leader');
      await page.goto(url);
      await shows('.details', 'candidate → leader');
      await addBreakpoint('event=TIMER');
      for (const key of ['>', '>', 'ArrowRight']) await page.press('body', key);
      await reloadsToSamePlace();
      await page.goto((await command(collected)).url);
      await page.locator('main.on-incident').waitFor();
      await reloadsToSamePlace();
      expect(await page.locator('main.on-incident').count()).toBe(1);
      // The command has written other traces to the same page.
      await command(write('other.cltrace', text));
      await page.reload();
      await shows(notice, 'The URL is that of other traces');
      await shows('.forks .current', 'other.cltrace');
    });

    test('after a reload, dropped files are asked for, and then return to their place', async () => {
      const files = nodes.map((name) => join(collected, name));
      await visit();
      await drop(files);
      await addBreakpoint('state=leader');
      for (const key of ['Home', '>', 'ArrowRight']) await page.press('body', key);
      const before = await textOf('.details, .breakpoints');
      for (let times = 0; times < 2; times++) {
        await page.reload();
        await shows(
          notice,
          /cannot reopen .*cltrace.gz by itself\. Drop or open them again to return to step \d+/,
        );
      }
      await screenshot('dropped');
      await drop(files.toReversed());
      await expect.poll(() => textOf('.details, .breakpoints'), patiently).toBe(before);
    });

    test('playback adds no history entry, and rarely writes the address', async () => {
      await visit();
      await page.evaluate(() => {
        const replace = history.replaceState.bind(history);
        history.replaceState = (...args) => {
          document.body.dataset['writes'] = `${document.body.dataset['writes'] ?? ''} ${Date.now()}`;
          replace(...args);
        };
      });
      const entries = await page.evaluate(() => history.length);
      await page.selectOption('[aria-label=Scenario]', 'A stale leader');
      const writes = async (): Promise<number[]> =>
        (await page.getAttribute('body', 'data-writes'))?.trim().split(' ').map(Number) ?? [];
      await expect.poll(async () => (await writes()).length, patiently).toBeGreaterThan(2);
      const [, second = 0, third = 0] = await writes();
      expect(third - second).toBeGreaterThan(2000);
      await page.getByRole('button', { name: 'Pause' }).click();
      expect(await page.evaluate(() => history.length)).toBe(entries);
      await reloadsToSamePlace();
      await shows('.forks .current', 'A stale leader');
    });

    test('an edited address and the Back button are followed, and a step that does not exist is reported', async () => {
      const { url } = await command(write('short.cltrace', text));
      await page.goto(url);
      await page.waitForURL(/at=\d+/);
      const address = page.url();
      const shown = await textOf('.details .place');
      await page.goto(address.replace(/at=\d+/, 'at=99999'));
      await shows(notice, 'This run has no step 99999');
      await page.goBack();
      await shows('.details .place', shown);
      expect(page.url()).toBe(address);
    });

    test('a breakpoint that is never hit says so, with the nearest name', async () => {
      const { url, warnings } = await command(write('a.cltrace', text), '--break', 'state=leadr');
      const says =
        'The breakpoint "state=leadr" is never hit. The run has no state "leadr"; did you mean "leader"?';
      expect(warnings).toBe(`Warning: ${says}\n`);
      await page.goto(url);
      await shows('.never-hit', says);
      await screenshot('never-hit');
      await page.getByRole('button', { name: 'state=leadr' }).click();
      await addBreakpoint('state=leader');
      await shows('.never-hit', /^$/);
      await visit('#seed=1&world=raft&nodes=3&at=50');
      await addBreakpoint('machine=raft.rol event=election_due');
      await shows(
        '.never-hit',
        /is not hit so far.*did you mean "raft.role"\?.*did you mean "ELECTION_DUE"\?/,
      );
    });

    test('the row of missing steps stays in its place', async () => {
      const missed = realStep(2, {
        core: 'world',
        input: { type: 'MISSED', steps: 9 } as TraceStep['input'],
      });
      const steps = [realStep(1, {}), missed, realStep(3, {})];
      await page.goto((await command(write('gap.cltrace', encodeTrace([traceHeader(), ...steps])))).url);
      await page.locator('.row.missed').waitFor();
      const tops = await page
        .locator('.row')
        .evaluateAll((rows) => rows.map((row) => row.getBoundingClientRect().top));
      expect(tops.map((top) => top - (tops[0] ?? 0))).toEqual([0, 21, 42]);
    });

    test('a chart scrolls to the region that has changed, and a step has one number', async () => {
      const machines = await exportedMachines(workspaceRoot());
      const { machine } = machines.find((one) => one.machine.id.endsWith('.discovery')) ?? {};
      const definition = definitionOf(machine as NonNullable<typeof machine>);
      const states = [
        ['seeds.idle', 'voters.settled'],
        ['seeds.searching.checking', 'voters.settled'],
        ['seeds.searching.checking', 'voters.lost.backingOff'],
        ['seeds.refused', 'voters.lost.backingOff'],
      ];
      const steps = states.map((to, at) => {
        const change = { from: states[at - 1]?.join(' | ') ?? '', to: to.join(' | '), event: { type: 'X' } };
        return realStep(1000 + at, {
          machines: [
            { machine: definition.id, instance: 'discovery', ...change, taken: [], context: {}, actions: [] },
          ],
          ...(at === 0 && { definitions: [definition] }),
        });
      });
      await page.goto(
        (await command(write('discovery.cltrace', encodeTrace([traceHeader(), ...steps])))).url,
      );
      await page.locator('svg.chart').waitFor();
      for (const [at, to] of states.slice(1).entries()) {
        await page.press('body', 'ArrowRight');
        const isVisible = (): Promise<boolean> =>
          page.locator(`.state.active[data-path="${to[at % 2]}"]`).evaluate((state) => {
            const { x, y, width, height } = state.getBoundingClientRect();
            return document.elementFromPoint(x + width / 2, y + height / 2)?.closest('svg.chart') != null;
          });
        await expect.poll(isVisible, patiently).toBe(true);
        await shows('.details .place', `step ${1001 + at} `);
        await shows('output', `step ${1001 + at} of 1003`);
        if (at === 0) await screenshot('discovery');
      }
    });

    test('after a crash, the panel says that the node is down, and leads to its last step', async () => {
      await visit('#seed=1&world=raft&nodes=5&at=500');
      await shows('.details .place', 'step 500 ');
      for (const key of ['3', 'k']) await page.press('body', key);
      await shows('.machine .empty', 'n3 is down');
      await screenshot('crash');
      await page.getByRole('button', { name: 'Go to its last step' }).click();
      await page.locator('svg.chart').waitFor();
      expect(await textOf('.details h3')).toMatch(/^n3 /);
    });

    test('the legend shows all its rows, and two-digit terms stay in their cells', async () => {
      await visit('#seed=1&world=raft&nodes=5&at=150');
      await shows('.legend', /append/);
      const legend = await page.locator('.legend').evaluate((box) => ({
        rows: new Set(Array.from(box.children, (one) => one.getBoundingClientRect().top)).size,
        isClipped: box.scrollHeight > box.clientHeight,
      }));
      await screenshot('legend');
      expect(legend.rows).toBeGreaterThan(1);
      expect(legend.isClipped).toBe(false);
      const view = { term: 123, commit: 3, last: 4, latest: ['0@9', '1@9', '2@11', '3@12', '4@123'] };
      await drop([write('terms.cltrace', encodeTrace([traceHeader(), realStep(1, { view })]))]);
      await shows('.entry', '9\n9\n11\n12\n123');
      await screenshot('terms');
      const margins = await page.locator('.entry').evaluateAll((cells) =>
        cells.map((cell) => {
          const range = document.createRange();
          range.selectNodeContents(cell);
          return cell.clientWidth - range.getBoundingClientRect().width;
        }),
      );
      expect(Math.min(...margins)).toBeGreaterThan(3);
    });

    test('an empty seed is asked for, and the Live dialog has a Cancel button', async () => {
      await visit();
      await page.getByRole('checkbox', { name: 'faults' }).check();
      await page.fill('.seed', '');
      await page.getByRole('button', { name: 'Run', exact: true }).click();
      await shows('.forks', 'Enter a seed');
      expect(await page.locator('.seed:invalid:focus').count()).toBe(1);
      expect(await textOf('body')).not.toContain('NaN');
      await screenshot('seed');
      await page.getByRole('button', { name: 'Live…' }).click();
      await page.fill('[name=addresses]', 'half a URL');
      await screenshot('live');
      await page.getByRole('button', { name: 'Cancel' }).click();
      expect([await page.locator('dialog[open]').count(), await textOf(notice)]).toEqual([0, '']);
    });
  },
);
