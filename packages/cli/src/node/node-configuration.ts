/** Merges the flags, environment variables and config file of the `node` command. */
import { ClusterError } from '@cluster/core';
import { readJsonFile, readTextFile } from '@cluster/core/node/support';
import { describeError } from '@cluster/core/support';
import type { CreateOptions } from '@cluster/manager/node';
import type { ServeSqlOptions } from '@cluster/sql/server';
import type { ShardSettings } from './database.ts';
import { sqlSettings } from './sql-port.ts';

/** The options of the command; each is the setting that is named beside it. */
export interface NodeOptions {
  readonly config?: string;
  readonly id?: string;
  readonly cluster?: string;
  readonly bind?: string;
  readonly advertise?: string;
  readonly transport?: string;
  readonly transportAdvertise?: string;
  readonly admin?: string;
  readonly sql?: string;
  readonly sqlToken?: string;
  readonly sqlAllowAnonymous?: boolean;
  readonly sqlCert?: string;
  readonly sqlKey?: string;
  readonly join?: string;
  readonly secrets?: string;
  readonly ca?: string;
  readonly cert?: string;
  readonly key?: string;
  readonly gossipKey?: string;
  readonly gossipPlaintext?: string;
  readonly data?: string;
  readonly backupTo?: string;
  readonly shards?: string;
  readonly replicas?: string;
  readonly voters?: string;
  readonly votersExpect?: string;
  readonly bootstrap?: string;
  readonly datacenter?: string;
  readonly rack?: string;
  readonly inspect?: boolean;
}

/** Where the settings come from: as `settings()` of the manager takes it. */
export async function sourcesOf(options: NodeOptions) {
  const { config: file, gossipKey } = options;
  if (file !== undefined) await readFile(file, readJsonFile);
  return {
    file,
    extra: {
      ...sqlSettings,
      shards: 'number',
      shardReplicas: 'string',
      shardReplaceAfterMs: 'number',
      shardBalanceBy: 'string',
    } as const,
    options: {
      nodeId: options.id,
      clusterName: options.cluster,
      bind: options.bind,
      advertise: options.advertise,
      'transport.bind': options.transport,
      'transport.advertise': options.transportAdvertise,
      'admin.bind': options.admin,
      'sql.bind': options.sql,
      'sql.token': await secretIn(options.sqlToken),
      'sql.allowAnonymous': options.sqlAllowAnonymous === true ? 'true' : undefined,
      'sql.tls.cert': options.sqlCert,
      'sql.tls.key': options.sqlKey,
      join: options.join,
      secrets: options.secrets,
      'tls.ca': options.ca,
      'tls.cert': options.cert,
      'tls.key': options.key,
      gossipKeys: await secretIn(gossipKey),
      gossipPlaintext: options.gossipPlaintext,
      dataDir: options.data,
      'backups.to': options.backupTo,
      shards: options.shards,
      shardReplicas: options.replicas,
      voters: options.voters,
      'voters.expect': options.votersExpect,
      bootstrap: options.bootstrap,
      datacenter: options.datacenter,
      rack: options.rack,
      inspect: options.inspect === true ? 'true' : undefined,
    },
  };
}

/** The manager's settings, and those of the command itself. */
export type NodeConfiguration = Omit<CreateOptions, 'shards'> &
  ShardSettings & {
    readonly sql?: ServeSqlOptions;
  };

export async function nodeConfiguration(options: NodeOptions): Promise<NodeConfiguration> {
  const { settings } = await import('@cluster/manager/node');
  return settings(await sourcesOf(options));
}

const secretIn = async (path: string | undefined): Promise<string | undefined> =>
  path === undefined
    ? undefined
    : readFile(path, async () => {
        const secret = (await readTextFile(path)).trim();
        if (secret === '') throw new Error('the file is empty');
        return secret;
      });

async function readFile<T>(path: string, read: (path: string) => Promise<T>): Promise<T> {
  try {
    return await read(path);
  } catch (cause) {
    throw new ClusterError({
      code: 'CLI_FILE_UNREADABLE',
      fault: 'caller',
      message: `Cannot read ${path}: ${describeError(cause)}.`,
      advice: 'Check the path, its permissions and its content.',
      cause,
    });
  }
}
