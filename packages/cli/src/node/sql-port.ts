/** The port on which `cluster node` serves libSQL's protocol, and its `sql` settings. */
import { ClusterError } from '@cluster/core';
import { describeError } from '@cluster/core/support';
import type { ClusterNetworkManager } from '@cluster/manager/node';
import type { ServeSqlOptions, SqlServer } from '@cluster/sql/server';
import { invalidSetting } from './usage.ts';

/** The options of `serveSql()`, as settings of the command. */
export const sqlSettings = {
  'sql.bind': 'string',
  'sql.token': 'string',
  'sql.tokens': 'object',
  'sql.allowAnonymous': 'boolean',
  'sql.sharedPragmas': 'string[]',
  'sql.tls.cert': 'string',
  'sql.tls.key': 'string',
  'sql.transactionMaxMs': 'number',
  'sql.connectionsMax': 'number',
  'sql.idleTimeoutMs': 'number',
  'sql.drainDelayMs': 'number',
  'sql.consistency': 'string',
  'sql.integralFloatsAsIntegers': 'boolean',
  'sql.extendedErrorCodes': 'boolean',
} as const;

const defaultPort = 8080;

/**
 * Completes the address, and rejects an unprotected one before the node has touched its data.
 * @returns null if there is no `sql.bind`.
 */
export async function sqlPortOptions(
  sql: ServeSqlOptions | undefined,
  hasDatabase: boolean,
): Promise<ServeSqlOptions | null> {
  if (sql?.bind === undefined) return null;
  if (!hasDatabase)
    throw invalidSetting(
      'sql.bind is set, but the node has no database.',
      'Pass --database, or remove --sql.',
    );
  if (typeof sql.bind !== 'string') throw invalidSetting('sql.bind must be a string.', 'Write host:port.');
  const { completeAddress } = await import('@cluster/manager/node/support');
  const { checkedAddress } = await import('@cluster/sql/support');
  const bind = completeAddress(sql.bind, defaultPort);
  const hasToken = sql.token !== undefined || Object.keys(sql.tokens ?? {}).length > 0;
  checkedAddress(bind, true);
  try {
    checkedAddress(bind, hasToken && sql.tls !== undefined);
  } catch (cause) {
    throw invalidSetting(
      `The SQL address ${bind} is not a loopback address, so it needs a token and a TLS certificate.`,
      'Pass --sql-token, --sql-cert and --sql-key, or set sql.token and sql.tls.',
      cause,
    );
  }
  if (hasToken === (sql.allowAnonymous === true))
    throw invalidSetting(
      hasToken
        ? 'sql.allowAnonymous cannot be combined with a token.'
        : 'The SQL port needs a token, or every user of this machine could read and write the database.',
      hasToken
        ? 'Remove one of them.'
        : 'Create one with `openssl rand -hex 32 > sql.token`, give it to the clients as `authToken`, and then pass --sql-token sql.token. To serve without one, pass --sql-allow-anonymous.',
    );
  return { ...sql, bind };
}

export async function openSqlPort(
  manager: ClusterNetworkManager,
  options: ServeSqlOptions,
): Promise<SqlServer> {
  const { serveSql } = await import('@cluster/sql/server');
  return serveSql(manager, options).catch((cause: unknown) => cannotServe(options, cause));
}

/**
 * Rejects the values that a node would, without opening the port.
 * @returns a warning if the certificate files cannot be used; null otherwise. A build machine need not have them.
 */
export async function checkSqlSettings(sql: ServeSqlOptions | undefined): Promise<string | null> {
  if (sql === undefined) return null;
  const { checkServerOptions } = await import('@cluster/sql/support');
  // Without `sql.bind`, flags of the node may add the address and complete the certificate.
  const others = { ...sql };
  delete others.tls;
  const options = (await sqlPortOptions(sql, true)) ?? others;
  try {
    await checkServerOptions(options);
    return null;
  } catch (cause) {
    const isInvalid = ClusterError.is(cause) && cause.code === 'SQL_ARGUMENT_INVALID';
    const { cert = '', key = '' } = options.tls ?? {};
    if (isInvalid || [cert, key].every((pem) => pem.includes('-----BEGIN '))) cannotServe(options, cause);
    return `The files of sql.tls cannot be used on this machine: ${describeError(cause)}.`;
  }
}

function cannotServe(options: ServeSqlOptions, cause: unknown): never {
  if (ClusterError.is(cause)) throw cause;
  throw new ClusterError({
    code: 'CLI_FAILED',
    fault: 'environment',
    message: `Cannot serve SQL on ${options.bind}: ${describeError(cause)}.`,
    advice: 'Check that the address is free, and that the certificate and key are readable and match.',
    cause,
  });
}
