import { createReadStream } from 'node:fs';
import { stat } from 'node:fs/promises';
import { Command } from 'commander';
import type { MakeCommand } from '../context.ts';
import { line } from '../safe-output.ts';
import { atCluster, type ClusterOptions, withCluster } from './sql.ts';

const reportMs = 2000;

/** Loads a dump of SQLite. */
export const importCommand: MakeCommand = ({ out, err }, done) =>
  atCluster(new Command('import'))
    .description(
      'import a SQL script, such as a sqlite3 `.dump`; run it again to resume after an interruption',
    )
    .argument('<file>', 'SQL script, or - for standard input')
    .action(async (file: string, options: ClusterOptions) => {
      const { importSql } = await import('@cluster/sql');
      const isStream = file === '-';
      const size = isStream ? null : (await stat(file)).size;
      let reportedMs = performance.now();
      const { statements } = await withCluster(options, (cluster) =>
        importSql(cluster, isStream ? process.stdin : createReadStream(file), {
          onProgress: (progress) => {
            if (performance.now() - reportedMs < reportMs) return;
            reportedMs = performance.now();
            // Some characters have several bytes.
            const share =
              size === null ? '' : `, ${Math.min(99, Math.round((100 * progress.characters) / size))} %`;
            err(`${progress.statements} statements${share}\n`);
          },
        }),
      );
      out(
        options.json ? `${JSON.stringify({ file, statements })}\n` : line`${file}: ${statements} statements`,
      );
      done(0);
    });
