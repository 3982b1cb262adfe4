/** Puts the tables of benchmarks on their pages, `docs/benchmarks/<name>.md`. */
import { execFileSync } from 'node:child_process';
import { existsSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { cpus, totalmem } from 'node:os';
import { basename, dirname, join } from 'node:path';
import { plotBench } from './plot.ts';
import { type BenchResult, benchTable } from './result.ts';

/**
 * Writes a result on a page, with the command, the day, the commit and the machine. Its plot goes beside the page.
 * @param root the checkout that was measured.
 * @param file default: the page of the benchmark.
 * @returns the path of the page.
 */
export function writeBenchPage(
  root: string,
  command: string,
  result: BenchResult,
  file = join(root, 'docs/benchmarks', `${result.name}.md`),
): string {
  const day = new Date().toLocaleDateString('en-GB', { day: 'numeric', month: 'long', year: 'numeric' });
  const commit = describeCommit(root);
  const machine = `${cpus().length} cores (${cpus()[0]?.model.trim()}), ${Math.round(totalmem() / 2 ** 30)} GB, Node ${process.versions.node}`;
  mkdirSync(dirname(file), { recursive: true });
  const page = existsSync(file) ? readFileSync(file, 'utf8') : `# ${basename(file, '.md')}\n`;
  const plot = plotBench(result);
  // One plot for the plain command, and one for the latest run with other cases.
  const picture = `${result.name}${/--(cases|beside)/.test(command) ? '-selected' : ''}.svg`;
  if (plot !== null) writeFileSync(join(dirname(file), picture), plot);
  const table = benchTable(result) + (plot === null ? '' : `\n\n![Throughput as a bar chart](${picture})`);
  writeFileSync(file, withTable(page, command, `${day}, ${commit}, ${machine}`, table));
  return file;
}

function describeCommit(root: string): string {
  const git = (...args: readonly string[]): string =>
    execFileSync('git', args, { cwd: root, encoding: 'utf8', stdio: 'pipe' }).trim();
  try {
    const isChanged = git('status', '--porcelain', '--', ':!docs') !== '';
    return `commit \`${git('rev-parse', '--short=8', 'HEAD')}\`${isChanged ? ' with changes' : ''}`;
  } catch {
    // The sources came as an archive, or git is not installed.
    return 'unknown commit';
  }
}

/** The page with a new table that replaces the one of the same command, or is appended. The rest of the page is unchanged. */
export function withTable(page: string, command: string, facts: string, table: string): string {
  const block = `\`${command}\`, ${facts}:\n\n${table}\n`;
  const typed = command.replaceAll(/[.*+?^${}()|[\]\\]/g, '\\$&');
  // The paragraph that begins with the command, the table right below it, and its plot.
  const old = new RegExp(`^\`${typed}\`[ ,].*\\n(?:[^|\\n].*\\n)*\\n(?:\\|.*\\n)+(?:\\n!\\[.*\\n)?`, 'm');
  return old.test(page) ? page.replace(old, () => block) : `${page.trimEnd()}\n\n${block}`;
}
