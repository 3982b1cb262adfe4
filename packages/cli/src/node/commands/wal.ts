import { existsSync, readdirSync } from 'node:fs';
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
    .description('check the write-ahead log (WAL) of a stopped node for corruption and lost writes')
    .argument('<dataDir>', 'data directory of the node')
    .option(
      '--truncate',
      'truncate the WAL at the first corrupt frame, save the rest in separate files, and accept the loss of acknowledged writes, so that a sole voter starts, or a majority elects a leader. First read "Truncate a corrupt log" in docs/guides/disk-faults.md',
    )
    .option('--directory <name>', 'subdirectory of the WAL', 'wal')
    .option('--json', 'print one line of JSON at the end; everything else goes to standard error')
    .action(async (dataDir: string, { truncate = false, directory, json }: Options) => {
      const { cutLog, inspectLog } = await import('@cluster/raft/node');
      const { dataFolderAt } = await import('@cluster/manager/node');
      const folder = await dataFolderAt(dataDir);
      const work = (truncate ? cutLog : inspectLog)(folder, directory);
      const report = await withElapsedTime('checking', err, work);
      const isCorrupt = report.segments.some(({ corruption }) => corruption !== null);
      const isCut = truncate && isCorrupt;
      const ok = report.problem === null && (truncate || !(isCorrupt || report.hasLostEnd));
      (json ? err : out)(`${lines(report, truncate).join('\n')}\n`);
      for (const other of readdirSync(folder).map((name) => join(folder, name)))
        if (existsSync(join(other, directory)))
          err(line`A separate WAL was not checked. Run: cluster wal ${other}`);
      if (json) out(`${JSON.stringify({ ok, cut: isCut, ...report })}\n`);
      done(ok ? 0 : 1);
    });

function lines({ segments, afterCorruption, hasLostEnd, problem }: WalReport, truncate: boolean): string[] {
  const found = segments.map(({ path, frames, validBytes, bytes, corruption }) => {
    const what = `${path}: ${frames} valid frames in ${validBytes} of ${bytes} bytes`;
    return corruption === null ? what : `${what}. CORRUPT: ${corruption}`;
  });
  const behind = afterCorruption.map((path) => `${path}: after the corrupt frame, not checked`);
  const verdict = ((): string => {
    if (problem !== null) return `CORRUPT: ${problem}`;
    if (segments.some(({ corruption }) => corruption !== null))
      return truncate
        ? 'Truncated the WAL at the first corrupt frame; the rest is saved in files that end in .damaged.'
        : 'The WAL is corrupt and cannot be opened. Restore the file from an intact copy if you have one.';
    if (hasLostEnd)
      return truncate
        ? 'Accepted that the WAL has lost its end.'
        : 'The WAL has lost its end. An intact majority of the voters repairs it. Otherwise restore a complete copy, or accept the loss with --truncate.';
    return 'The WAL is intact.';
  })();
  return [...found, ...behind, verdict];
}
