/** Which database a request uses: the shard in its path, `/shards/<name>/…`, or else the default database of its token. */
import { ClusterError } from '@cluster/core';
import { requestTarget } from '@cluster/core/node/support';
import { missingRight, usualDatabase } from '@cluster/core/support';
import { hostOf, type SqlCluster } from '../clients/cluster.ts';
import { databaseNameOf } from '../clients/selected-database.ts';
import { HttpError, invalidRequest } from './http-error.ts';

/** An authenticated client, and the database that it uses. */
export interface Caller {
  /** Null: it has all permissions. */
  readonly client: string | null;
  readonly database: string;
}

export interface ShardPath {
  /** Null: the path names no shard. */
  readonly shard: string | null;
  /** The rest of the path, without the query string and trailing slashes. */
  readonly path: string;
}

export function parsePath(url = ''): ShardPath {
  // Some clients append `/v2/pipeline` to a URL that ends with a slash.
  const whole = requestTarget(url)
    .path.replace(/^\/+/, '/')
    .replace(/(?<!\/)\/*$/, '');
  const [, shard, rest] = /^\/shards\/([^/]+)\/*(.*)$/.exec(whole) ?? [];
  return shard === undefined ? { shard: null, path: whole } : { shard, path: `/${rest}` };
}

/** Without the trailing slash, a client that resolves `v2/pipeline` against its URL drops the name of the shard. */
export const malformedShardUrl = (): HttpError =>
  new HttpError(
    404,
    'NOT_FOUND',
    'The URL of a shard must have the path /shards/<name>/, with the trailing slash.',
  );

/** A WebSocket may have any path, but one that is meant for a shard must not lead to the default database. @throws HttpError */
export function shardOfSocket(url: string | undefined): string | null {
  const { shard, path } = parsePath(url);
  if (shard === null && /\/shard(?:s|-\d+)?(?:\/|%2f|$)/i.test(path)) throw malformedShardUrl();
  return shard;
}

function findManager(cluster: SqlCluster, database: string): SqlCluster | undefined {
  try {
    return database === databaseNameOf(cluster) ? cluster : cluster.forShard?.(database);
  } catch (error) {
    if (ClusterError.is(error) && error.code === 'MANAGER_SHARD_UNKNOWN') return undefined;
    throw error;
  }
}

/** @throws HttpError for a shard that this node does not have. */
export function managerOf(cluster: SqlCluster, database: string): SqlCluster {
  const found = findManager(cluster, database);
  if (found !== undefined) return found;
  throw new HttpError(
    404,
    'MANAGER_SHARD_UNKNOWN',
    `This node has no shard named ${JSON.stringify(database)}.`,
  );
}

/** The connection checks the permissions, for each statement. @throws HttpError */
export function callerOf(cluster: SqlCluster, client: string | null, shard: string | null): Caller {
  if (client !== null && hostOf(cluster)?.hasQueryHandler?.() === true)
    throw new HttpError(
      403,
      'MANAGER_RIGHT_MISSING',
      `The client ${client} may not use the SQL port, which would bypass this node's Query handler. Connect it with ClusterClient, or remove the handler.`,
    );
  if (shard !== null) return { client, database: databaseNameOf(managerOf(cluster, shard)) };
  const usual = client === null ? cluster : findManager(cluster, usualDatabase(cluster.clients, client));
  // A token whose default is a shard has no permission for the main database. If this node lacks that shard, each statement says so.
  return { client, database: databaseNameOf(usual ?? cluster) };
}

/** `GET /shards` lists the shards that the client may read, and `GET /shards?key=…` returns the shard of a key. @throws HttpError */
export async function describeShards(cluster: SqlCluster, client: string | null, url = ''): Promise<object> {
  const refusalOf = (database: string): string | null =>
    client === null ? null : missingRight(cluster.clients, client, { to: 'read', database });
  const shardKey = new URLSearchParams(requestTarget(url).query).get('key');
  try {
    if (shardKey === null)
      return ((await cluster.shards?.()) ?? []).filter(({ name }) => refusalOf(name) === null);
    if (cluster.shardOf === undefined) throw invalidRequest('This server has no shards.');
    const shard = await cluster.shardOf({ shardKey });
    const refusal = refusalOf(shard.name);
    if (refusal !== null) throw new HttpError(403, 'MANAGER_RIGHT_MISSING', refusal);
    return shard;
  } catch (error) {
    if (!ClusterError.is(error)) throw error;
    throw new HttpError(error.code === 'MANAGER_ARGUMENT_INVALID' ? 400 : 503, error.code, error.message);
  }
}
