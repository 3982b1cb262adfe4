import { createReadStream } from 'node:fs';
import { open, stat } from 'node:fs/promises';
import { basename } from 'node:path';
import type { CsvImportOptions, ImportProgress, ImportResult } from '@cluster/sql';
import { Command, Option } from 'commander';
import type { MakeCommand } from '../context.ts';
import { line } from '../safe-output.ts';
import { usageError } from '../usage.ts';
import { atCluster, type ClusterOptions, withCluster } from './sql.ts';

interface ImportFlags
  extends ClusterOptions, Pick<CsvImportOptions, 'foreignKeys' | 'delimiter' | 'decimal'> {
  readonly table?: string;
  readonly null?: string;
}

const reportMs = 2000;

/** The extension of a CSV file. */
export const csvExtension = /\.[ct]sv(?:\.gz)?$/i;

async function isSqliteFile(path: string): Promise<boolean> {
  const magic = Buffer.from('SQLite format 3\0');
  await using file = await open(path);
  const { buffer } = await file.read(Buffer.alloc(magic.length), 0, magic.length, 0);
  return magic.equals(buffer);
}

/** Loads a SQLite database, its dump, or a CSV file. */
export const importCommand: MakeCommand = ({ out, err, input }, done) =>
  atCluster(new Command('import'))
    .description(
      'import a SQLite database file, a SQL script such as a sqlite3 `.dump`, or a CSV file; run it again to resume after an interruption',
    )
    .argument(
      '<file>',
      'database file, SQL script or CSV file, the last two also gzipped; - for standard input',
    )
    .option('--foreign-keys', 'enforce foreign keys, unless the script turns them off')
    .option('--table <name>', 'read CSV into this table (default: the name of a .csv or .tsv file)')
    .option('--delimiter <character>', 'CSV field separator, or `tab` (default: detected)')
    .addOption(
      new Option('--decimal <separator>', 'decimal separator in numeric CSV columns').choices(['.', ',']),
    )
    .option('--null <text>', 'CSV field that means NULL, such as \\N or the empty string')
    .action(async (file: string, flags: ImportFlags) => {
      const { dumpSqlite, importCsv, importSql } = await import('@cluster/sql');
      const found = file === '-' ? null : await stat(file);
      // A named pipe can be read only once.
      const isDatabase = found?.isFile() === true && (await isSqliteFile(file));
      const table = tableOf(file, isDatabase, flags);
      const { foreignKeys = false, delimiter, decimal, null: nullText } = flags;
      const result = await withCluster<ImportResult & { readonly rows?: number }>(flags, (cluster) => {
        const stream = found === null || isDatabase ? null : createReadStream(file);
        // Its iterator reports the error, if it is read at all.
        stream?.on('error', () => undefined);
        const source = stream ?? (isDatabase ? dumpSqlite(file) : (input?.() ?? process.stdin));
        let reportedMs = performance.now();
        const onProgress = ({ statements }: ImportProgress): void => {
          if (performance.now() - reportedMs < reportMs) return;
          reportedMs = performance.now();
          const percent =
            found?.isFile() === true && stream !== null ? (100 * stream.bytesRead) / found.size : null;
          const share = percent === null ? '' : `, ${Math.min(99, Math.round(percent))} %`;
          err(`${statements} ${table === null ? 'statements' : 'rows'}${share}\n`);
        };
        const options = { onProgress, foreignKeys };
        const format = {
          delimiter: /^(?:tab|\\t)$/.test(delimiter ?? '') ? '\t' : delimiter,
          decimal,
          nullText,
        };
        const importing =
          table === null
            ? importSql(cluster, source, options)
            : importCsv(cluster, table, source, { ...options, ...format });
        return importing.finally(() => stream?.destroy());
      });
      const { statements, rows, warnings } = result;
      for (const warning of warnings ?? []) err(line`Warning: ${warning}`);
      const counts = table === null ? { statements } : { table, rows };
      if (flags.json) out(`${JSON.stringify({ file, ...counts, warnings })}\n`);
      else
        out(
          table === null
            ? line`${file}: ${statements} statements`
            : line`${file}: ${rows} rows into ${table}`,
        );
      done(0);
    });

/** The table for a CSV file; null for any other input. */
function tableOf(file: string, isDatabase: boolean, flags: ImportFlags): string | null {
  const isCsv = !isDatabase && csvExtension.test(file);
  const table = flags.table ?? (isCsv ? basename(file).replace(csvExtension, '') : null);
  if (table === null && (flags.delimiter ?? flags.decimal ?? flags.null) !== undefined)
    throw usageError('--delimiter, --decimal and --null are for CSV, which needs --table', 'import');
  if (table !== null && isDatabase)
    throw usageError(`--table is for CSV, and ${file} is a SQLite database`, 'import');
  return table;
}
