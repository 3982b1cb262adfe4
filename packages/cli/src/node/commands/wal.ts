import { existsSync } from 'node:fs';
import { join } from 'node:path';
import type { WalReport } from '@cluster/raft/node';
import { Command } from 'commander';
import type { MakeCommand } from '../context.ts';
import { line } from '../safe-output.ts';
import { withElapsedTime } from '../transfer.ts';

interface Options {
  readonly truncate?: boolean;
  readonly directory: string;
  readonly json?: boolean;
}

/** Checks the write-ahead log of a stopped node. */
export const walCommand: MakeCommand = ({ out, err }, done) =>
  new Command('wal')
    .description('check the write-ahead log (WAL) of a stopped node for corruption')
    .argument('<dataDir>', 'data directory of the node')
    .option(
      '--truncate',
      'truncate the WAL at the first corrupt frame, and save the rest in separate files. This can lose acknowledged writes: first read "Truncate a corrupt log" in docs/guides/disk-faults.md',
    )
    .option('--directory <name>', 'subdirectory of the WAL', 'wal')
    .option('--json', 'print one line of JSON at the end; everything else goes to standard error')
    .action(async (dataDir: string, { truncate = false, directory, json }: Options) => {
      const { cutLog, inspectLog } = await import('@cluster/raft/node');
      const { dataFolderAt } = await import('@cluster/manager/node');
      const folder = await dataFolderAt(dataDir);
      const work = (truncate ? cutLog : inspectLog)(folder, directory);
      const report = await withElapsedTime('checking', err, work);
      const isSound = report.problem === null && report.segments.every(({ damage }) => damage === null);
      const isCut = truncate && report.segments.some(({ damage }) => damage !== null);
      (json ? err : out)(`${lines(report, isCut).join('\n')}\n`);
      const shards = join(folder, 'shards');
      if (existsSync(join(shards, directory)))
        err(line`The shards have a separate WAL, which was not checked. Run: cluster wal ${shards}`);
      if (json) out(`${JSON.stringify({ ok: isSound || isCut, cut: isCut, ...report })}\n`);
      done(isSound || isCut ? 0 : 1);
    });

function lines({ segments, behindDamage, problem }: WalReport, isCut: boolean): string[] {
  const found = segments.map(({ path, frames, soundBytes, bytes, damage }) => {
    const what = `${path}: ${frames} valid frames in ${soundBytes} of ${bytes} bytes`;
    return damage === null ? what : `${what}. CORRUPT: ${damage}`;
  });
  const behind = behindDamage.map((path) => `${path}: after the corrupt frame, not checked`);
  const verdict = ((): string => {
    if (isCut)
      return 'Truncated the WAL at the first corrupt frame; the rest is saved in files that end in .damaged.';
    if (problem !== null) return `CORRUPT: ${problem}`;
    if (behind.length > 0 || segments.some(({ damage }) => damage !== null))
      return 'The WAL is corrupt and cannot be opened. Restore the file from an intact copy if you have one.';
    return 'The WAL is intact.';
  })();
  return [...found, ...behind, verdict];
}
