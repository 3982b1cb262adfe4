#!/usr/bin/env node
import { readFile } from 'node:fs/promises';
import { fileURLToPath } from 'node:url';
import { embedModules } from './embed-modules.ts';
import { runLab } from './program.ts';
import type { PageSource } from './write-page.ts';

/** `pnpm release` builds the page from `tools/lab` and puts it beside the compiled code. */
const prebuiltPage: PageSource = async (modules) =>
  embedModules(await readFile(new URL('../page.html', import.meta.url), 'utf8'), modules, {
    directory: fileURLToPath(new URL('.', import.meta.url)),
  });

const { argv, env, stdin, stdout, stderr } = process;
// A reader that closes the pipe early (`| head`) is not an error.
stdout.on('error', (error: NodeJS.ErrnoException) => {
  if (error.code !== 'EPIPE') throw error;
  process.exit();
});
// As a child process of `cluster lab`, it ends with its parent.
process.once('disconnect', () => process.exit());
process.channel?.unref();
process.exitCode = await runLab(
  argv.slice(2),
  {
    out: (text) => void stdout.write(text),
    err: (text) => void stderr.write(text),
    terminal: stdin.isTTY && stdout.isTTY ? { input: stdin, output: stdout } : null,
    colour: stdout.isTTY && !env['NO_COLOR'] && !argv.includes('--no-color'),
  },
  prebuiltPage,
);
