/** `cluster sql` without a statement: an interactive shell, or a script on standard input. */
import { readFile, writeFile } from 'node:fs/promises';
import { homedir } from 'node:os';
import { join } from 'node:path';
import { createInterface, type Interface } from 'node:readline';
import type { Querying } from '@cluster/sql';
import type { Context } from './context.ts';
import { failureOf, usageError } from './usage.ts';

const historySize = 1000;
const help = `End each statement with a semicolon. Each is a transaction of its own.
.tables            list the tables and views
.schema [table]    show the CREATE statements
.quit              exit, like Ctrl-D
`;

export interface Shell {
  readonly cluster: Querying;
  /** Runs one statement and prints its result. */
  readonly execute: (sql: string) => Promise<void>;
  readonly input: NodeJS.ReadableStream;
}

/** In a terminal it reports an error and continues. Otherwise it stops at the first one. */
export async function runShell(
  { cluster, execute, input }: Shell,
  { out, err, terminal }: Context,
): Promise<void> {
  const { splitSql } = await import('@cluster/sql');
  const lines =
    terminal === null ? createInterface({ input, crlfDelay: Infinity }) : await withHistory(terminal);
  let read = splitSql('');
  let [isEmpty, isClosed] = [true, false];
  const prompt = (): void => {
    if (terminal === null || isClosed) return;
    lines.setPrompt(read.isPartial ? '...> ' : 'sql> ');
    lines.prompt();
  };
  const attempt = (work: Promise<void>): Promise<void> =>
    terminal === null ? work : work.catch((error: unknown) => err(`${failureOf(error, 'sql').line}\n`));
  lines.on('close', () => (isClosed = true));
  lines.on('SIGINT', () => {
    read = splitSql('');
    lines.write(null, { ctrl: true, name: 'e' });
    lines.write(null, { ctrl: true, name: 'u' });
    out('\n');
    prompt();
  });
  try {
    if (terminal !== null) out('Enter .help for the commands.\n');
    prompt();
    for await (const text of lines) {
      isEmpty = false;
      const [command = '', argument] = read.isPartial ? [] : text.trim().replace(/;$/, '').split(/\s+/);
      if (command === '.quit' || command === '.exit') return;
      if (command.startsWith('.')) await attempt(dotCommand(cluster, command, argument).then(out));
      else {
        read = splitSql(`${read.rest}${text}\n`);
        for (const sql of read.statements) await attempt(execute(sql));
      }
      prompt();
    }
    if (terminal !== null) return out('\n');
    if (isEmpty) throw usageError('Missing SQL: pass a statement, or a script on standard input', 'sql');
    if (read.isPartial) await execute(read.rest);
  } finally {
    lines.close();
  }
}

async function withHistory({ input, output }: NonNullable<Context['terminal']>): Promise<Interface> {
  const path = join(homedir(), '.cluster_history');
  const earlier = await readFile(path, 'utf8').catch(() => '');
  const history = earlier
    .split('\n')
    .filter((text) => text !== '')
    .toReversed();
  let saved = Promise.resolve();
  return createInterface({ input, output, history, historySize, terminal: true }).on(
    'history',
    (all: string[]) => {
      const text = `${all.toReversed().join('\n')}\n`;
      // The home directory may be read-only, as in a container.
      saved = saved.then(() => writeFile(path, text, { mode: 0o600 })).catch(() => undefined);
    },
  );
}

async function dotCommand(cluster: Querying, command: string, pattern = '%'): Promise<string> {
  const list = async (column: string, condition: string): Promise<string> => {
    const sql = `SELECT ${column} FROM sqlite_schema WHERE tbl_name LIKE ? AND name NOT GLOB 'sqlite_*' AND ${condition}`;
    const { rows } = await cluster.query(sql, { params: [pattern] });
    return rows.map(([value]) => `${String(value)}\n`).join('');
  };
  if (command === '.tables') return list('name', "type IN ('table', 'view') ORDER BY name");
  if (command === '.schema')
    return list("sql || ';'", "sql IS NOT NULL ORDER BY tbl_name, type <> 'table', name");
  if (command === '.help') return help;
  throw usageError(`Unknown command ${command}: choose from .tables, .schema, .help, .quit`, 'sql');
}
