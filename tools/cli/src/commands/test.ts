import { resolve } from 'node:path';
import { Command, Option } from 'commander';
import type { MakeCommand } from '@cluster/cli/internal';

interface Options {
  readonly name?: string;
  readonly update?: boolean;
  readonly check: boolean;
  readonly cache: boolean;
  readonly system?: boolean;
  readonly all?: boolean;
  readonly resume?: boolean;
  readonly record?: boolean;
  readonly durations?: string;
  readonly json?: boolean;
}

export const testCommand: MakeCommand = ({ out, err }, done) =>
  new Command('test')
    .description('run the fast checks, and the fast tests of every package')
    .argument('[files...]', 'run only test files whose path contains one of these')
    .option('-t, --name <pattern>', 'run only tests whose name matches this regular expression')
    .option('-u, --update', 'update recorded stories and snapshots')
    .option('--no-check', 'run the tests without the checks')
    .option('--no-cache', 'check unchanged packages too')
    .option(
      '--system',
      'run the linter, the type checker and the system tests instead: real clusters, browsers, other programs and packed installs',
    )
    .option('--all', 'run the release suite: all checks and tests, including those that do not fit into CI')
    .addOption(
      new Option('--resume', 'in the release suite, skip the files that have passed on the same code')
        .implies({ all: true })
        .conflicts(['system', 'name', 'update']),
    )
    .addOption(
      new Option('--record', 'write the CPU time of each passing file to the table of costs').conflicts([
        'name',
        'update',
      ]),
    )
    .option('--durations <file>', 'write the duration of each test file as JSON, slowest first')
    .option('--json', 'print one line of JSON at the end; everything else goes to standard error')
    .action(async (files: string[], { check, system, all, durations, json, ...options }: Options) => {
      const { runTests } = await import('@cluster/check');
      const counts = await runTests({
        ...options,
        files,
        check: check && !(system && files.length > 0),
        suite: system ? 'system' : all || files.length > 0 ? 'all' : 'regular',
        ...(durations === undefined ? {} : { durations: resolve(durations) }),
        ...(json ? { print: (line) => err(`${line}\n`) } : {}),
      });
      if (json) out(`${JSON.stringify(counts)}\n`);
      done(counts.failed === 0 ? 0 : 1);
    });
