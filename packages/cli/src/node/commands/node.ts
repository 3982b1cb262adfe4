import type { LogLevel } from '@cluster/core';
import { jsonLogger } from '@cluster/core/node';
import { describeError } from '@cluster/core/support';
import type { ClusterNetworkManager, CreateOptions } from '@cluster/manager/node';
import type { ServeSqlOptions, SqlServer } from '@cluster/sql/server';
import { Command } from 'commander';
import type { Context, MakeCommand } from '../context.ts';
import { splitShards, withDatabase } from '../database.ts';
import { EventLines } from '../event-lines.ts';
import { type NodeConfiguration, nodeConfiguration, type NodeOptions } from '../node-configuration.ts';
import { line } from '../safe-output.ts';
import { openSqlPort, sqlPortOptions } from '../sql-port.ts';
import { StopSignals } from '../stop-signals.ts';
import { failureOf } from '../usage.ts';

interface Options extends NodeOptions {
  readonly database: boolean;
  readonly trace?: string;
  readonly json?: boolean;
}

/** Adds a SQL database, or else separates the seeds that the node joins once it runs. */
async function prepare(
  given: Omit<NodeConfiguration, 'sql'>,
  hasDatabase: boolean,
): Promise<{ readonly settings: CreateOptions; readonly seeds: readonly string[] }> {
  const { shards, others: settings } = splitShards(given, hasDatabase);
  if (hasDatabase) return { settings: await withDatabase(settings, shards), seeds: [] };
  const { join: seeds = [], ...others } = settings;
  // With a list of voters, a failed join ends the command. Otherwise the node retries until it finds its peers.
  return Array.isArray(settings.voters) ? { settings: others, seeds } : { settings, seeds: [] };
}

/** Runs one node. `defaults.database` applies unless `--database` or `--no-database` is given. */
export const nodeCommand =
  (defaults: { readonly database: boolean }): MakeCommand =>
  (context, done) =>
    new Command('node')
      .description(
        'run a node until Ctrl-C; every setting is also an environment variable, such as CLUSTER_DATA_DIR',
      )
      .option('--database', 'run a replicated SQL database on the node', defaults.database)
      .option('--no-database', 'run only membership, messaging, Raft and routing')
      .option('--config <file>', "JSON config file with the manager's settings and `join`; flags override it")
      .option('--id <name>', 'node ID')
      .option('--cluster <name>', 'cluster name')
      .option(
        '--bind <address>',
        'gossip listen address, host:port; `:port` listens on all interfaces, and the default port is 7946',
      )
      .option(
        '--advertise <host:port>',
        'gossip address advertised to other nodes (default: the address of this machine, if it has only one)',
      )
      .option(
        '--join <addresses>',
        'comma-separated gossip addresses of seed nodes; without --voters, the node retries until one responds',
      )
      .option(
        '--transport <address>',
        'transport listen address, host:port, or :port on the host of --bind (default: a free port; with --secrets, the port above that of --bind)',
      )
      .option('--transport-advertise <host:port>', 'transport address advertised to other nodes')
      .option(
        '--admin <address>',
        'HTTP listen address for health probes and metrics, host:port; `:port` listens on all interfaces',
      )
      .option(
        '--sql <address>',
        'listen address for libSQL clients, host:port; it needs a token, and beyond loopback a certificate',
      )
      .option('--sql-token <file>', 'file with the token that SQL clients must send')
      .option('--sql-allow-anonymous', 'serve SQL on loopback without a token, to every user of this machine')
      .option(
        '--sql-cert <file>',
        'certificate of the SQL port (PEM), which must name the host that clients connect to',
      )
      .option('--sql-key <file>', 'private key of the SQL port (PEM)')
      .option('--datacenter <name>', 'datacenter of the node, for locality-aware routing')
      .option('--rack <name>', 'rack of the node')
      .option(
        '--secrets <directory>',
        'directory from `cluster certs`; it provides the certificates, gossip key, cluster name and node ID',
      )
      .option('--ca <file>', 'CA certificate (PEM)')
      .option('--cert <file>', "this node's certificate (PEM)")
      .option('--key <file>', "this node's private key (PEM)")
      .option('--gossip-key <file>', 'file with the gossip key in base64; required with --cert')
      .option(
        '--gossip-plaintext <mode>',
        'what to do with unencrypted gossip: refuse (default), accept, or send; only send works without a key',
      )
      .option('--data <directory>', 'data directory')
      .option(
        '--backup-to <store>',
        'back up continuously to s3://bucket/prefix, or to a directory that all voters share; identical on every node',
      )
      .option(
        '--shards <n>',
        'number of SQL shards beside the main database, 1 to 256; identical on every node, and never changed',
      )
      .option(
        '--replicas <n>',
        'nodes that store each shard: 3, 5 or all (default); a number needs --voters-expect, and is never changed',
      )
      .option(
        '--voters <ids>',
        'comma-separated IDs of the initial Raft voters, identical on every node; if empty, the node waits to be added',
      )
      .option(
        '--voters-expect <n>',
        'instead of --voters: bootstrap once this many nodes have met, and keep this many voters',
      )
      .option(
        '--bootstrap <mode>',
        'whether an empty data directory may start a new cluster: auto (default), never, or alone (do not wait for --voters-expect)',
      )
      .option('--trace <file>', 'write a trace of the latest steps to this file, on exit and on SIGUSR2')
      .option('--inspect', 'stream the steps of the node to the lab on this machine, and print the URL')
      .option('--json', 'print each event as one line of JSON')
      .action(async (options: Options) => {
        // Neither a log collector that has gone nor a full log disk may end the node.
        process.stdout.off('error', ignore).on('error', ignore);
        let isJsonLog = process.env['CLUSTER_LOG_FORMAT'] === 'json';
        const toJson = jsonLogger(context.err);
        const say: Say = (level, text) => (isJsonLog ? toJson.log(level, text) : context.err(line`${text}`));
        try {
          const { ClusterNetworkManager } = await import('@cluster/manager/node');
          const { sql: sqlSettings, ...given } = await nodeConfiguration(options);
          isJsonLog = given.log?.format === 'json';
          const { settings, seeds } = await prepare(given, options.database);
          const sql = await sqlPortOptions(sqlSettings, options.database);
          // The command only prints events, so its event listener need not disable quiescence.
          const raft = { ...settings.raft, quiesce: settings.raft?.quiesce ?? true };
          const manager = await ClusterNetworkManager.create({ ...settings, raft });
          const json = options.json === true || isJsonLog;
          done(await run(manager, { seeds, sql, trace: options.trace, json }, context.out, say));
        } catch (error) {
          const failure = failureOf(error, 'node');
          say('error', failure.line);
          done(failure.exitCode);
        }
      });

const ignore = (): void => undefined;

/** Writes a line to standard error, in the format of the log output. */
type Say = (level: LogLevel, text: string) => void;

interface Run {
  readonly seeds: readonly string[];
  readonly sql: ServeSqlOptions | null;
  readonly trace: string | undefined;
  /** Whether events are printed as JSON. */
  readonly json: boolean;
}

/** Another process has taken this node's ID. A supervisor must not restart the node: it would take the ID back. */
const nameLostCode = 3;

/**
 * Runs until the first SIGINT or SIGTERM, then drains the SQL port and leaves; a second signal ends these waits. Ends by itself when the
 * node or its Raft log has failed, so that a supervisor restarts it.
 * @returns the exit code.
 */
async function run(
  manager: ClusterNetworkManager,
  { seeds, sql, trace, json }: Run,
  out: Context['out'],
  say: Say,
): Promise<number> {
  const { saveCrashTrace } = await import('@cluster/manager/node');
  const { saveTrace } = await import('@cluster/manager/node/support');
  let failure: { readonly line: string; readonly exitCode: number } | null = null;
  const signals = new StopSignals();
  const told = new Promise<'to end'>((resolve) => signals.onNext(() => resolve('to end')));
  const failed = new Promise<void>((resolve) => {
    manager.onEvent((event) => {
      if (event.type === 'NameLost') failure = { line: event.error.line, exitCode: nameLostCode };
      if (event.type === 'LogFailed') failure ??= { line: event.error.line, exitCode: 1 };
      else if (event.type !== 'LifecycleChanged' || event.state !== 'failed') return;
      failure ??= { line: 'the node has failed; see the log output for the cause', exitCode: 1 };
      resolve();
    });
  });
  /** Never rejects: a full disk must not end a node that works. @returns whether the trace is written, if one is wanted. */
  const dump = async (): Promise<boolean> => {
    try {
      if (trace !== undefined) say('info', `the trace is in ${await manager.dumpTrace(trace)}`);
      return true;
    } catch (error) {
      say('error', `failed to write the trace: ${describeError(error)}`);
      return false;
    }
  };
  const saved = (path: string | null): void => {
    if (path !== null) say('info', `saved the trace to ${path}`);
  };
  const dumpNow = (): void => {
    void dump();
    void saveTrace(manager, 'signal').then(saved);
  };
  // A monitor leaves it to Node to print the error and exit.
  const crashed = (error: unknown): void => saved(saveCrashTrace(manager, error));
  process.on('SIGUSR2', dumpNow).on('uncaughtExceptionMonitor', crashed);
  // The signal that certificate renewal tools send. Without a handler it would end the process.
  const renew = (): void =>
    void manager.rotate().then(
      () => say('info', 'reloaded the certificates'),
      (error: unknown) =>
        say('error', `failed to reload the certificates, keeping the old ones: ${describeError(error)}`),
    );
  process.on('SIGHUP', renew);
  const feed = print(manager, json, out);
  let isTraced = false;
  let server: SqlServer | null = null;
  const listening = sql && manager.holdReadiness('the SQL port is not listening yet');
  try {
    // A startup that replays a long log can be interrupted too, by stop().
    const started = manager.start();
    if ((await Promise.race([started, told])) === 'to end') {
      started.catch(() => undefined);
      return 0;
    }
    const { host, port } = manager.gossipAddress;
    say(
      'info',
      `${manager.nodeId} gossips at ${host}:${port}; Ctrl-C leaves the cluster (pid ${process.pid})`,
    );
    const { inspectUrl } = manager;
    if (inspectUrl !== null) say('info', `watch its steps: npx cluster-lab --live '${inspectUrl}'`);
    server = sql && (await openSqlPort(manager, sql));
    listening?.();
    if (server !== null) say('info', `serving SQL at ${server.url}`);
    if (seeds.length > 0) await manager.joinCluster(seeds);
    const cause = await Promise.race([told, failed]);
    if (cause === 'to end' && manager.state !== 'failed') await leave(manager, server, signals);
  } catch (error) {
    await saveTrace(manager, 'failure');
    throw error;
  } finally {
    await server?.close();
    isTraced = await dump();
    await manager.stop();
    signals.onNext(null);
    process.off('SIGHUP', renew).off('SIGUSR2', dumpNow).off('uncaughtExceptionMonitor', crashed);
    await feed;
  }
  // The cast undoes TypeScript's narrowing: it may have been set meanwhile.
  const problem = failure as { readonly line: string; readonly exitCode: number } | null;
  if (problem !== null) say('error', problem.line);
  return problem?.exitCode ?? (isTraced ? 0 : 1);
}

async function leave(
  manager: ClusterNetworkManager,
  server: SqlServer | null,
  signals: StopSignals,
): Promise<void> {
  const again = new AbortController();
  signals.onNext(() => {
    again.abort();
    void server?.close();
  });
  if (server !== null) manager.holdReadiness('the SQL port is draining');
  await server?.drain();
  if (manager.state !== 'failed') await manager.leave({ signal: again.signal });
  signals.onNext(null);
}

async function print(manager: ClusterNetworkManager, json: boolean, out: Context['out']): Promise<void> {
  const lines = new EventLines();
  for await (const event of manager.events()) {
    const text = json ? JSON.stringify(event) : lines.of(event);
    if (text !== null) out(json ? `${text}\n` : `${new Date(event.at).toISOString()}  ${text}\n`);
  }
}
