import type { Querying } from '@cluster/sql';
import { Command } from 'commander';
import type { MakeCommand } from '../context.ts';
import { connect, connectByFile, isConnectionFile, type RemoteOptions } from '../remote.ts';
import { renderJson, renderTable } from '../table.ts';
import { usageError, words } from '../usage.ts';
import { onNode } from './operate.ts';

/** What {@link atCluster} adds to a command. */
export interface ClusterOptions extends Partial<RemoteOptions> {
  readonly data: string;
  readonly nodes?: readonly string[];
  readonly json?: boolean;
}

/** Adds the flags that locate a local node or remote nodes. */
export const atCluster = (command: Command): Command =>
  onNode(command)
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

/** Runs one statement. */
export const sqlCommand: MakeCommand = ({ out }, done) =>
  atCluster(new Command('sql'))
    .description('run SQL on the local node, or remotely with --nodes')
    .argument('<statement>', 'SQL, e.g. "SELECT * FROM notes"')
    .action(async (statement: string, options: ClusterOptions) => {
      const { columns, rows, rowsAffected } = await withCluster(options, (cluster) =>
        cluster.query(statement),
      );
      if (options.json) out(renderJson({ columns, rows, rowsAffected }));
      else out(columns.length === 0 ? `${rowsAffected} rows changed\n` : renderTable(columns, rows));
      done(0);
    });

/** Runs the work with a way to query the cluster. */
export async function withCluster<T>(
  { data, nodes, cluster, ca, cert, key }: ClusterOptions,
  work: (cluster: Querying) => Promise<T>,
): Promise<T> {
  if (nodes === undefined && cluster !== undefined && isConnectionFile(cluster)) {
    await using client = await connectByFile(cluster);
    return await work(client);
  }
  if (nodes === undefined) {
    const { queryRunning } = await import('@cluster/manager/node');
    return work({ query: (sql, { params = [] } = {}) => queryRunning(data, sql, { params }) });
  }
  if (ca === undefined || cert === undefined || key === undefined)
    throw usageError('--nodes requires --ca, --cert and --key', 'sql');
  await using client = await connect(nodes, { cluster: cluster ?? 'cluster', ca, cert, key });
  return await work({ query: (sql, options) => client.query(sql, options) });
}
