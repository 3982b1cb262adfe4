import type { Querying } from '@cluster/sql';
import { Command } from 'commander';
import type { MakeCommand } from '../context.ts';
import { connect, connectByFile, isConnectionFile, type RemoteOptions } from '../remote.ts';
import { runShell } from '../sql-shell.ts';
import { renderJson, renderTable } from '../table.ts';
import { integer, usageError, words } from '../usage.ts';
import { onNode } from './operate.ts';

/** What {@link atCluster} adds to a command. */
export interface ClusterOptions extends Partial<RemoteOptions> {
  readonly data: string;
  readonly nodes?: readonly string[];
  readonly timeout?: number;
  readonly json?: boolean;
}

const responseMs = 30_000;

/** Adds the flags that locate a local node or remote nodes. */
export const atCluster = (command: Command): Command =>
  onNode(command)
    .option('--timeout <seconds>', 'timeout of each statement (default: `queryTimeoutMs`)', integer(1, 3600))
    .option(
      '--nodes <addresses>',
      'comma-separated transport addresses of remote nodes, as id=host:port',
      words,
    )
    .option('--ca <file>', 'CA certificate (PEM), with --nodes')
    .option('--cert <file>', 'client certificate (PEM)')
    .option('--key <file>', 'client private key (PEM)')
    .option(
      '--cluster <name>',
      'cluster name, with --nodes; or a JSON connection file in place of --nodes and the certificates',
    );

/** Runs one statement, or a shell. */
export const sqlCommand: MakeCommand = (context, done) =>
  atCluster(new Command('sql'))
    .description('run SQL on the local node, or remotely with --nodes; without a statement, start a shell')
    .argument('[statement]', 'SQL, e.g. "SELECT * FROM notes"')
    .action(async (statement: string | undefined, options: ClusterOptions) => {
      const { out, terminal } = context;
      const input = statement === undefined ? (terminal?.input ?? context.input?.()) : undefined;
      if (statement === undefined && input === undefined) throw usageError('Missing SQL statement', 'sql');
      await withCluster(options, (cluster) => {
        const execute = async (sql: string): Promise<void> => {
          const { columns, rows, rowsAffected } = await cluster.query(...pragmaAsQuery(sql));
          if (options.json) out(renderJson({ columns, rows, rowsAffected }));
          else out(columns.length === 0 ? `${rowsAffected} rows changed\n` : renderTable(columns, rows));
        };
        return input === undefined
          ? execute(statement as string)
          : runShell({ cluster, execute, input }, context);
      });
      done(0);
    });

/** `query()` takes no PRAGMA, but each one that only reads is also a table-valued function. */
function pragmaAsQuery(sql: string): Parameters<Querying['query']> {
  const [, name, argument] = /^\s*PRAGMA\s+(?:main\.)?(\w+)\s*(?:\(([^()]*)\))?\s*;?\s*$/i.exec(sql) ?? [];
  if (name === undefined) return [sql];
  if (argument === undefined) return [`SELECT * FROM pragma_${name}`];
  return [
    `SELECT * FROM pragma_${name}(?)`,
    { params: [argument.trim().replace(/^["'`[](.*)["'`\]]$/, '$1')] },
  ];
}

/** Runs the work with a way to query the cluster. */
export async function withCluster<T>(
  { data, nodes, cluster, ca, cert, key, timeout }: ClusterOptions,
  work: (cluster: Querying) => Promise<T>,
): Promise<T> {
  const limit = timeout === undefined ? {} : { timeoutMs: 1000 * timeout };
  if (nodes === undefined && cluster !== undefined && isConnectionFile(cluster)) {
    await using client = await connectByFile(cluster);
    return await work({ query: (sql, options) => client.query(sql, { ...options, ...limit }) });
  }
  if (nodes === undefined) {
    const { askRunning, queryRunning } = await import('@cluster/manager/node');
    // The node enforces its own `queryTimeoutMs`, unless it is frozen.
    if (timeout === undefined) await askRunning(data, '/livez', undefined, { timeoutMs: responseMs });
    return work({ query: (sql, { params = [] } = {}) => queryRunning(data, sql, { params, ...limit }) });
  }
  if (ca === undefined || cert === undefined || key === undefined)
    throw usageError('--nodes requires --ca, --cert and --key', 'sql');
  await using client = await connect(nodes, { cluster: cluster ?? 'cluster', ca, cert, key });
  return await work({ query: (sql, options) => client.query(sql, { ...options, ...limit }) });
}
