import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { existsSync, readFileSync } from 'node:fs';
import { createRequire } from 'node:module';
import { dirname, join, resolve } from 'node:path';
import { ClusterError } from '@cluster/core';
import { Command } from 'commander';
import type { MakeCommand } from '../context.ts';

/** Runs `cluster-lab`, which is optional: no package depends on it. */
export const labCommand: MakeCommand = (_, done) =>
  new Command('lab')
    .description('debug traces and live nodes with cluster-lab (requires @cluster/lab)')
    .argument('[arguments...]', 'passed to cluster-lab')
    .allowUnknownOption()
    .helpOption(false)
    .action(async (args: readonly string[]) => {
      // The lab exits when the IPC channel closes, so it cannot outlive this process.
      const child = spawn(process.execPath, [findLab(), ...args], {
        stdio: ['inherit', 'inherit', 'inherit', 'ipc'],
      });
      const [exitCode] = (await once(child, 'exit')) as [number | null];
      done(exitCode ?? 1);
    });

/** Looks beside this package and in the current project. The all-in-one package includes the lab. */
function findLab(): string {
  for (const require of [createRequire(import.meta.url), createRequire(resolve('package.json'))])
    for (const name of ['@cluster/lab', '@cluster/manager']) {
      try {
        const manifest = require.resolve(`${name}/package.json`);
        const script = (
          JSON.parse(readFileSync(manifest, 'utf8')) as { readonly bin?: Record<string, string> }
        ).bin?.['cluster-lab'];
        const path = script === undefined ? null : join(dirname(manifest), script);
        // The container image has that package without the lab.
        if (path !== null && existsSync(path)) return path;
      } catch (error) {
        if ((error as NodeJS.ErrnoException).code !== 'MODULE_NOT_FOUND') throw error;
      }
    }
  throw new ClusterError({
    code: 'CLI_USAGE',
    fault: 'caller',
    message: 'The lab is not installed.',
    advice: 'Install @cluster/lab in this project.',
  });
}
