/**
 * Finds the source of every guard and action of the statecharts, so that the page can show it without a checkout. It reads the
 * formatted text: an effect is declared in the machine's `setup()`, and implemented in a `case` of the core that owns the machine.
 */
import { readFileSync } from 'node:fs';
import { basename, dirname, join, relative, sep } from 'node:path';
import { sourceFiles } from '@cluster/check';
import type { Chart } from '@cluster/diagrams';
import { type MachineSources, namesOf, type SourceRange } from './page/run/source-names.ts';

interface SourceFile {
  /** As it is installed: `@cluster/raft/src/core/role.machine.ts`. */
  readonly path: string;
  readonly text: string;
}

export function machineSources(root: string, charts: readonly Chart[]): MachineSources {
  const packages = new Map<string, readonly SourceFile[]>();
  const files: Record<string, string> = {};
  const machines: Record<string, Record<string, SourceRange>> = {};
  for (const chart of charts) {
    const all = packages.get(chart.package) ?? readPackage(root, chart.package);
    packages.set(chart.package, all);
    const machine = all.find(
      ({ text }) => text.includes('createMachine(') && text.includes(`id: '${chart.id}'`),
    );
    if (machine === undefined) continue;
    const nearestFirst = all.toSorted((a, b) => distance(machine, a) - distance(machine, b));
    const { guards, actions } = namesOf(chart);
    const ranges: Record<string, SourceRange> = (machines[chart.id] = {});
    for (const name of [...guards, ...actions]) {
      const range = locate(name, nearestFirst);
      if (range === undefined) continue;
      ranges[name] = range;
      files[range.file] = all.find(({ path }) => path === range.file)?.text ?? '';
    }
  }
  return { files, machines };
}

function readPackage(root: string, name: string): readonly SourceFile[] {
  const packages = join(root, 'packages');
  return sourceFiles(join(packages, name, 'src')).map((file) => ({
    path: `@cluster/${relative(packages, file).replaceAll(sep, '/')}`,
    text: readFileSync(file, 'utf8'),
  }));
}

/** The machine's file first, then its importers, then its neighbours. */
function distance(machine: SourceFile, file: SourceFile): number {
  if (file === machine) return 0;
  const isNeighbour = dirname(file.path) === dirname(machine.path);
  return (file.text.includes(`/${basename(machine.path)}'`) ? 1 : 3) + (isNeighbour ? 0 : 1);
}

function locate(name: string, files: readonly SourceFile[]): SourceRange | undefined {
  const [machine] = files as [SourceFile];
  const property = new RegExp(`(^ +|[{,] )${name}[:(,]`);
  const inSetup = {
    ...machine,
    text: machine.text.replace(/^[^]*?\bsetup\(/, (head) => head.replaceAll(/.+/g, '')),
  };
  // An earlier guard may destructure a field of the same name, so the entry of `guards` or `actions` takes precedence.
  const entries = { ...machine, text: inSetup.text.replace(/\.createMachine\([^]*/, '') };
  const declared =
    find([entries], new RegExp(`^ {4}${name}[:(,]`)) ??
    find([inSetup], property) ??
    find(files, property) ??
    find(files, new RegExp(`\\b${name}\\b`));
  if (declared === undefined || !declared.line.includes(`${name}: effect`)) return declared?.range;
  const implemented = find(files.slice(1), new RegExp(`(case|===) '${name}'`));
  return (implemented ?? declared).range;
}

/** The first matching line, with the more deeply indented lines that follow it. */
function find(
  files: readonly SourceFile[],
  pattern: RegExp,
): { line: string; range: SourceRange } | undefined {
  for (const { path, text } of files) {
    const lines = text.split('\n');
    const first = lines.findIndex((line) => pattern.test(line));
    const line = lines[first];
    if (line === undefined) continue;
    const continues = new RegExp(`^ {${line.search(/\S/)}}[ })\\]]`);
    let last = first;
    while (continues.test(lines[last + 1] ?? '')) last++;
    return { line, range: { file: path, from: first + 1, to: last + 1 } };
  }
  return undefined;
}
