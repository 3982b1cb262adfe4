import type { WalReport } from '@cluster/raft/node';
import { Command } from 'commander';
import type { MakeCommand } from '../context.ts';

interface Options {
  readonly cut?: boolean;
  readonly directory: string;
  readonly json?: boolean;
}

/** Judges the log of a stopped node. */
export const walCommand: MakeCommand = ({ out, err }, done) =>
  new Command('wal')
    .description('show what is sound and what is damaged in the log of a stopped node')
    .argument('<dataDir>', 'the data folder of the node')
    .option(
      '--cut',
      'cut the log where the damage begins, and keep the rest in another file. Acknowledged writes may be gone: first read "A damaged log" in the README of @cluster/raft',
    )
    .option('--directory <name>', 'folder of the log within it', 'wal')
    .option('--json', 'print one line of JSON at the end; everything else goes to standard error')
    .action(async (dataDir: string, { cut = false, directory, json }: Options) => {
      const { cutLog, inspectLog } = await import('@cluster/raft/node');
      const { dataFolderAt } = await import('@cluster/manager/node');
      const report = await (cut ? cutLog : inspectLog)(await dataFolderAt(dataDir), directory);
      const isSound = report.problem === null && report.segments.every(({ damage }) => damage === null);
      const isCut = cut && report.segments.some(({ damage }) => damage !== null);
      (json ? err : out)(`${lines(report, isCut).join('\n')}\n`);
      if (json) out(`${JSON.stringify({ ok: isSound || isCut, cut: isCut, ...report })}\n`);
      done(isSound || isCut ? 0 : 1);
    });

function lines({ segments, behindDamage, problem }: WalReport, isCut: boolean): string[] {
  const found = segments.map(({ path, frames, soundBytes, bytes, damage }) => {
    const what = `${path}: ${frames} sound frames in ${soundBytes} of ${bytes} bytes`;
    return damage === null ? what : `${what}. DAMAGED: ${damage}`;
  });
  const behind = behindDamage.map((path) => `${path}: behind the damage, not judged`);
  const verdict = ((): string => {
    if (isCut)
      return 'Cut off where the damage began; the rest is beside it, under names that end in .damaged.';
    if (problem !== null) return `DAMAGED: ${problem}`;
    if (behind.length > 0 || segments.some(({ damage }) => damage !== null))
      return 'The log is damaged and not opened as it is. Restore the file from a sound copy if there is one.';
    return 'The log is sound.';
  })();
  return [...found, ...behind, verdict];
}
