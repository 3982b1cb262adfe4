import { Command } from 'commander';
import type { Breakpoint } from '../breakpoint.ts';
import { breakOption, type CommandContext, usageError, warn } from './command-context.ts';
import { openInBrowser, type PageSource, writePage } from './write-page.ts';

interface Options {
  readonly live?: readonly string[];
  readonly break?: readonly Breakpoint[];
  readonly out: string;
  readonly open: boolean;
}

/** The command that writes the lab as one HTML file, prints its URL, and opens it when run in a terminal. */
export const labCommand = (context: CommandContext, page: PageSource): Command =>
  new Command('lab')
    .description('open the debugger in a browser: scenarios, traces and live nodes')
    .argument(
      '[file...]',
      'traces or directories of them, and source files with your own worlds or machines; traces of real nodes are merged',
    )
    .option('--live <url...>', 'follow running nodes, by their inspectUrl')
    .addOption(breakOption())
    .option('--out <file>', 'where to write the page, a single HTML file', '.cluster/lab.html')
    .option('--no-open', 'write the page without opening it')
    .action(async (files: readonly string[], options: Options) => {
      const { live = [], break: breakpoints = [] } = options;
      if (live.length > 0 && files.length > 0) throw usageError('Pass trace files or --live, not both');
      const { url, notices } = await writePage(options.out, page, { files, live, breakpoints });
      warn(context, notices);
      if (options.open && context.terminal !== null) openInBrowser(url);
      context.out(`${url}\n`);
    });
