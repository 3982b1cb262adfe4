/** The packed lab in Chromium, on the wrapped traces of real processes that went through five incidents. */
import { readFileSync } from 'node:fs';
import { resolve } from 'node:path';
import { Supervisor } from '@cluster/programs';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { executablePath } from '@cluster/e2e/testing/chromium';
import { canMount, sessionId, stageIncidents } from './five-incidents.ts';
import { patiently, usePackedLab } from './packed-lab.ts';

describe.skipIf(executablePath === undefined || !canMount)(
  'five incidents (skipped without Chromium, or without the permission to mount a tmpfs)',
  () => {
    const lab = usePackedLab(['balancer', 'raft', 'swim', 'transport']);
    let processes: Supervisor;
    beforeAll(() => void (processes = Supervisor.isolated(lab.directory())));
    afterAll(() => processes.killAll());

    test('each cause is at most three clicks away, without a search', { timeout: 600_000 }, async () => {
      const { traces, stalled, full, usual, unexpected } = await stageIncidents(lab.directory(), processes);
      const page = await lab.open(...traces);
      const entries = page.getByRole('list', { name: 'What went wrong' }).getByRole('listitem');
      const details = (): Promise<string> => page.innerText('.details');
      await entries.first().waitFor();
      await page.getByText(/Hatched periods before .* cannot be stepped through/).waitFor();
      await lab.screenshot(page, 'incidents');
      // The first click. A loaded machine adds elections of its own, which may push older entries off the short list.
      for (const more of await page.getByRole('button', { name: /^Show \d+ more/ }).all()) await more.click();

      /** The second click, on an entry or on its cause. */
      async function follow(entry: RegExp, link: RegExp, shows: RegExp): Promise<void> {
        await entries.filter({ hasText: entry }).getByRole('button', { name: link }).first().click();
        await expect.poll(details, patiently).toMatch(shows);
      }
      const beforeTheBuffer = '[^]*From before the buffer';

      await follow(
        /SWIM_KEY_MISMATCH/,
        /SWIM_KEY_MISMATCH/,
        new RegExp(`SWIM_KEY_MISMATCH${beforeTheBuffer}`),
      );
      await follow(
        /CERTIFICATE_UNTRUSTED/,
        /UNTRUSTED/,
        new RegExp(`TRANSPORT_CERTIFICATE_UNTRUSTED${beforeTheBuffer}`),
      );
      await follow(
        new RegExp(`a sent a request to ${unexpected}: session moved from ${usual}`),
        /cause: /,
        new RegExp(`a request to ${usual} failed[^]*consecutive errors${beforeTheBuffer}`),
      );
      await follow(
        new RegExp(`replacing ${stalled}`),
        new RegExp(`cause: ${stalled} stalled for (?!0\\.[0-7])`),
        new RegExp(`${stalled} stalls for [\\d.]+ s${beforeTheBuffer}`),
      );
      expect(await page.innerText('.nodes')).toMatch(new RegExp(`${stalled}\\s+stalled for`));
      await lab.screenshot(page, 'stall');
      await follow(/DISK_FULL/, /DISK_FULL/, new RegExp(`^${full} [^]*DISK_FULL[^]*caused by`));
      await lab.screenshot(page, 'full-disk');

      const text = traces.map((trace) => readFileSync(resolve(lab.directory(), trace), 'utf8')).join('');
      expect(text).not.toContain(sessionId);
      const hashes = [...new Set(text.match(/(?<="newSession":")#\w+/g))];
      expect(hashes).toHaveLength(1);
      await page.fill('#search', hashes.join());
      await page
        .getByRole('listbox', { name: 'Steps' })
        .getByText(`pick ${unexpected}: session moved`)
        .click();
      await lab.screenshot(page, 'search');
    });
  },
);
