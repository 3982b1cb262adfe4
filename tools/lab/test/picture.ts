/** Writes the README's picture of the lab: `pnpm lab:picture`. It needs Chromium on the PATH. */
import { join } from 'node:path';
import { workspaceRoot } from '@cluster/check';
import { buildPage } from '../src/index.ts';
import { launch } from '@cluster/e2e/testing/chromium';

const path = join(workspaceRoot(), 'docs/lab.png');
const html = await buildPage();
const browser = await launch();
try {
  const page = await browser.newPage({ viewport: { width: 1440, height: 900 }, colorScheme: 'light' });
  await page.setContent(html);
  await page.getByRole('button', { name: 'A stale leader' }).click();
  await page.getByRole('button', { name: 'Pause' }).click();
  await page.getByLabel('Add a breakpoint').fill('candidate->leader');
  await page.keyboard.press('Enter');
  // The second election, while the old leader is partitioned.
  for (const key of ['Home', '>', '>']) await page.press('body', key);
  await page.locator('.breakpoints .hit').waitFor();
  await page.mouse.move(0, 0);
  await page.locator('.arrow.taken').first().waitFor({ state: 'attached' });
  await page.screenshot({ path });
  console.log(path);
} finally {
  await browser.close();
}
