import { createReadStream } from 'node:fs';
import { open, stat } from 'node:fs/promises';
import { Command } from 'commander';
import type { MakeCommand } from '../context.ts';
import { line } from '../safe-output.ts';
import { atCluster, type ClusterOptions, withCluster } from './sql.ts';

const reportMs = 2000;

async function isSqliteFile(path: string): Promise<boolean> {
  const magic = Buffer.from('SQLite format 3\0');
  await using file = await open(path);
  const { buffer } = await file.read(Buffer.alloc(magic.length), 0, magic.length, 0);
  return magic.equals(buffer);
}

/** Loads a SQLite database or its dump. */
export const importCommand: MakeCommand = ({ out, err }, done) =>
  atCluster(new Command('import'))
    .description(
      'import a SQLite database file or a SQL script, such as a sqlite3 `.dump`; run it again to resume after an interruption',
    )
    .argument('<file>', 'database file or SQL script; - for a script on standard input')
    .action(async (file: string, options: ClusterOptions) => {
      const { dumpSqlite, importSql } = await import('@cluster/sql');
      const isStream = file === '-';
      const found = isStream ? null : await stat(file);
      // A named pipe can be read only once.
      const isDatabase = found?.isFile() === true && (await isSqliteFile(file));
      const size = found?.isFile() === true && !isDatabase ? found.size : null;
      let reportedMs = performance.now();
      const { statements } = await withCluster(options, (cluster) =>
        importSql(
          cluster,
          isStream ? process.stdin : isDatabase ? dumpSqlite(file) : createReadStream(file),
          {
            onProgress: (progress) => {
              if (performance.now() - reportedMs < reportMs) return;
              reportedMs = performance.now();
              // Some characters have several bytes.
              const share =
                size === null ? '' : `, ${Math.min(99, Math.round((100 * progress.characters) / size))} %`;
              err(`${progress.statements} statements${share}\n`);
            },
          },
        ),
      );
      out(
        options.json ? `${JSON.stringify({ file, statements })}\n` : line`${file}: ${statements} statements`,
      );
      done(0);
    });
