import { createReadStream, type ReadStream } from 'node:fs';
import { open, stat } from 'node:fs/promises';
import { basename } from 'node:path';
import { ClusterError } from '@cluster/core';
import type { CsvImportOptions, ImportProgress, ImportResult, TextInput } from '@cluster/sql';
import { Command, Option } from 'commander';
import type { MakeCommand } from '../context.ts';
import { line } from '../safe-output.ts';
import { usageError } from '../usage.ts';
import { atCluster, type ClusterOptions, withCluster } from './sql.ts';

interface ImportFlags
  extends
    ClusterOptions,
    Pick<CsvImportOptions, 'foreignKeys' | 'delimiter' | 'decimal' | 'quote' | 'lenient'> {
  readonly table?: string;
  readonly null?: string;
  readonly resume?: boolean;
  readonly restart?: boolean;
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
    .addOption(
      new Option('--quote <style>', 'whether double quotes enclose CSV fields').choices(['double', 'none']),
    )
    .option('--lenient', 'import ambiguous or lossy CSV values with a warning, instead of refusing the file')
    .option('--resume', 'resume an unfinished import even if rows that it loaded are missing')
    .addOption(
      new Option('--restart', 'forget an unfinished import and load everything; deletes no rows').conflicts(
        'resume',
      ),
    )
    .action(async (file: string, flags: ImportFlags) => {
      const { dumpSqlite, importCsv, importSql } = await import('@cluster/sql');
      const found = file === '-' ? null : await stat(file);
      // A named pipe can be read only once.
      const isDatabase = found?.isFile() === true && (await isSqliteFile(file));
      const table = tableOf(file, isDatabase, flags);
      const unit = table === null ? 'statements' : 'rows';
      const streams: ReadStream[] = [];
      const read = (): TextInput => {
        if (found === null) return input?.() ?? process.stdin;
        if (isDatabase) return dumpSqlite(file);
        // Its iterator reports the error, if it is read at all.
        const stream = createReadStream(file).on('error', () => undefined);
        streams.push(stream);
        return stream;
      };
      let [loaded, reportedMs] = [0, performance.now()];
      const onProgress = ({ statements }: ImportProgress): void => {
        loaded = table === null ? statements : statements - 1;
        if (performance.now() - reportedMs < reportMs) return;
        reportedMs = performance.now();
        const [stream] = streams;
        const percent =
          found?.isFile() === true && stream !== undefined ? (100 * stream.bytesRead) / found.size : null;
        err(`${loaded} ${unit}${percent === null ? '' : `, ${Math.min(99, Math.round(percent))} %`}\n`);
      };
      const options = {
        onProgress,
        onResume: (count: number) => err(`Resuming an unfinished import after ${count} ${unit}.\n`),
        foreignKeys: flags.foreignKeys ?? false,
        unfinished: flags.resume ? 'resume' : flags.restart ? 'restart' : undefined,
      } as const;
      // On macOS, all readers of /dev/stdin share one position.
      const isRepeatable = found?.isFile() === true && !/^\/dev\/(?:stdin|fd\/)/.test(file);
      const result = await withCluster<ImportResult & { readonly rows?: number }>(flags, async (cluster) => {
        try {
          if (table === null) return await importSql(cluster, read(), options);
          return await importCsv(cluster, table, isRepeatable ? read : read(), {
            ...options,
            ...formatOf(file, flags),
          });
        } catch (error) {
          // The import's own errors say so.
          if (!ClusterError.is(error) && loaded > 0) err(`The first ${loaded} ${unit} are imported.\n`);
          throw error;
        } finally {
          for (const stream of streams) stream.destroy();
        }
      });
      const { statements, rows, warnings, resumedAfter } = result;
      for (const warning of warnings ?? []) err(line`Warning: ${warning}`);
      const counts = table === null ? { statements } : { table, rows };
      if (flags.json) out(`${JSON.stringify({ file, ...counts, resumedAfter, warnings })}\n`);
      else
        out(
          table === null
            ? line`${file}: ${statements} statements`
            : line`${file}: ${rows} rows into ${table}`,
        );
      done(0);
    });

const formatOf = (
  file: string,
  { delimiter, decimal, quote, lenient, null: nullText }: ImportFlags,
): Pick<
  CsvImportOptions,
  'decimal' | 'delimiter' | 'expectedDelimiter' | 'lenient' | 'nullText' | 'quote'
> => ({
  delimiter: /^(?:tab|\\t)$/.test(delimiter ?? '') ? '\t' : delimiter,
  expectedDelimiter: /\.tsv(?:\.gz)?$/i.test(file) ? '\t' : undefined,
  decimal,
  quote,
  lenient,
  nullText,
});

/** The table for a CSV file; null for any other input. */
function tableOf(file: string, isDatabase: boolean, flags: ImportFlags): string | null {
  const isCsv = !isDatabase && csvExtension.test(file);
  const table = flags.table ?? (isCsv ? basename(file).replace(csvExtension, '') : null);
  if (
    table === null &&
    (flags.delimiter ?? flags.decimal ?? flags.quote ?? flags.lenient ?? flags.null) !== undefined
  )
    throw usageError(
      '--delimiter, --decimal, --quote, --lenient and --null are for CSV, which needs --table',
      'import',
    );
  if (table !== null && isDatabase)
    throw usageError(`--table is for CSV, and ${file} is a SQLite database`, 'import');
  return table;
}
