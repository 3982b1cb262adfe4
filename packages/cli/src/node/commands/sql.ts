import { ClusterError } from '@cluster/core';
import type { ClusterClient } from '@cluster/manager/node';
import type { Querying, ShellCluster } from '@cluster/sql';
import { Command, Option } from 'commander';
import type { MakeCommand } from '../context.ts';
import { connect, connectByFile, isConnectionFile, type RemoteOptions } from '../remote.ts';
import { type OutputFormat, printResult } from '../sql-output.ts';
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
/** The node limits the statements of a connection, and a request fails as soon as the node does. */
const connectionMaxMs = 24 * 3_600_000;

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

/** Runs one statement, a script, or a shell. */
export const sqlCommand: MakeCommand = (context, done) =>
  atCluster(new Command('sql'))
    .description(
      'run SQL on the local node, or remotely with --nodes; without a statement, start a shell, or run the script on standard input',
    )
    .argument('[statement]', 'SQL, e.g. "SELECT * FROM notes"')
    .addOption(new Option('--csv', 'print rows as CSV').conflicts('json'))
    .action(async (statement: string | undefined, options: ClusterOptions & { readonly csv?: boolean }) => {
      const { terminal } = context;
      const script = statement ?? (terminal === null ? context.input?.() : null);
      if (script === undefined) throw usageError('Missing SQL statement', 'sql');
      const format: OutputFormat = {
        mode: options.json ? 'json' : options.csv ? 'csv' : 'table',
        headers: true,
      };
      await withCluster(options, async (cluster) => {
        const result = statement === undefined ? null : await cluster.query(statement).catch(unlessScript);
        if (result !== null) return printResult(result, format, context);
        const { Shell } = await import('../sql-shell.ts');
        const shell = new Shell(cluster, format, context);
        if (script !== null) await shell.runScript(script, statement === undefined);
        else if (terminal !== null) await shell.runInteractive(terminal);
      });
      done(0);
    });

/** An argument runs atomically, as one query. If that rejects it for its PRAGMA, transaction control or dot command, it runs as a script. */
function unlessScript(error: unknown): null {
  const needsShell = /^A (?:statement cannot begin with (?:PRAGMA|BEGIN|SAVEPOINT|\.)\.|PRAGMA applies only)/;
  if (ClusterError.is(error) && error.code === 'SQL_NOT_ALLOWED' && needsShell.test(error.message))
    return null;
  throw error;
}

/** Runs the work with a way to query the cluster. */
export async function withCluster<T>(
  { data, nodes, cluster, ca, cert, key, timeout }: ClusterOptions,
  work: (cluster: Querying & ShellCluster) => Promise<T>,
): Promise<T> {
  const limit = timeout === undefined ? {} : { timeoutMs: 1000 * timeout };
  if (nodes === undefined && cluster !== undefined && isConnectionFile(cluster)) {
    await using client = await connectByFile(cluster);
    return await work(throughClient(client, limit));
  }
  if (nodes === undefined) {
    const { askRunning, queryRunning } = await import('@cluster/manager/node');
    // The node enforces its own `queryTimeoutMs`, unless it is frozen.
    if (timeout === undefined) await askRunning(data, '/livez', undefined, { timeoutMs: responseMs });
    const patience = timeout === undefined ? {} : { timeoutMs: 1000 * timeout + responseMs };
    return work({
      query: (sql: string, { params = [] }: QueryCall = {}) => queryRunning(data, sql, { params, ...limit }),
      connection: async (bytes) => {
        const body = { request: Buffer.from(bytes).toString('base64') };
        const text = await askRunning(data, '/connection', body, patience);
        // An older node rejects the path in plain text.
        const { response = null } = (text.startsWith('{') ? JSON.parse(text) : {}) as {
          response?: string | null;
        };
        return response === null ? null : Buffer.from(response, 'base64');
      },
    });
  }
  if (ca === undefined || cert === undefined || key === undefined)
    throw usageError('--nodes requires --ca, --cert and --key', 'sql');
  await using client = await connect(nodes, { cluster: cluster ?? 'cluster', ca, cert, key });
  return await work(throughClient(client, limit));
}

type QueryCall = NonNullable<Parameters<Querying['query']>[1]>;

function throughClient(
  client: ClusterClient,
  limit: { readonly timeoutMs?: number },
): Querying & ShellCluster {
  let nodeId: string | null = null;
  let hasUsedConnection = false;
  return {
    // The client does not know what the connection has written.
    query: (sql: string, options?: QueryCall) =>
      client.query(sql, { ...(hasUsedConnection && { consistency: 'linearizable' }), ...options, ...limit }),
    connection: async (bytes, isPinned) => {
      const timeoutMs = limit.timeoutMs === undefined ? connectionMaxMs : limit.timeoutMs + responseMs;
      const reply = await client.requestConnection(bytes, isPinned ? nodeId : null, timeoutMs);
      nodeId = reply?.nodeId ?? null;
      hasUsedConnection ||= reply !== null;
      return reply?.response ?? null;
    },
  };
}
