/** The packed lab, installed in an empty project, and a browser for its pages. */
import { execFile } from 'node:child_process';
import { writeFileSync } from 'node:fs';
import { delimiter, join } from 'node:path';
import { promisify } from 'node:util';
import { installPacked, packTimeoutMs, type Project } from '@cluster/e2e/testing';
import type { Browser, Page } from 'playwright-core';
import { afterAll, afterEach, beforeAll, expect } from 'vitest';
import { launch } from '@cluster/e2e/testing/chromium';

/** The limit only ends a test that hangs. */
export const patiently = { timeout: 120_000, interval: 200 };

export interface PackedLab {
  directory(): string;
  write(files: Readonly<Record<string, string>>): void;
  /** Runs a command in the project. @returns its standard output. @throws Error with `stderr`, if it fails. */
  run(command: string, ...args: readonly string[]): Promise<string>;
  visit(url: string): Promise<Page>;
  /** Runs `cluster-lab`, and opens its page. */
  open(...args: readonly string[]): Promise<Page>;
  /** Writes a screenshot if the environment variable `LAB_SCREENSHOTS` names a directory. */
  screenshot(page: Page, name: string): Promise<void>;
}

/** @param names the packages besides `core` and `lab`. */
export function usePackedLab(names: readonly string[], thirdParty: readonly string[] = []): PackedLab {
  let project: Project;
  let browser: Browser;
  const errors: string[] = [];
  beforeAll(async () => {
    project = await installPacked(['core', 'lab', ...names], thirdParty);
    browser = await launch();
  }, packTimeoutMs);
  afterEach(() => expect(errors.splice(0)).toEqual([]));
  afterAll(async () => {
    await browser.close();
    project.remove();
  });
  const lab: PackedLab = {
    directory: () => project.directory,
    write(files) {
      for (const [name, text] of Object.entries(files)) writeFileSync(join(project.directory, name), text);
    },
    async run(command, ...args) {
      const options = {
        cwd: project.directory,
        env: { PATH: [join(project.directory, 'node_modules/.bin'), process.env['PATH']].join(delimiter) },
      };
      return (await promisify(execFile)(command, args, options)).stdout;
    },
    async visit(url) {
      const page = await browser.newPage({ viewport: { width: 1440, height: 900 } });
      page.setDefaultTimeout(patiently.timeout);
      page.on('pageerror', (error) => errors.push(String(error)));
      await page.goto(url);
      return page;
    },
    open: async (...args) => lab.visit((await lab.run('cluster-lab', ...args)).trim()),
    async screenshot(page, name) {
      const directory = process.env['LAB_SCREENSHOTS'];
      if (directory !== undefined) await page.screenshot({ path: join(directory, `${name}.png`) });
    },
  };
  return lab;
}
