/** Checks of the server's options, which the `cluster` command also makes before it starts a node. */
import { BlockList, isIPv6 } from 'node:net';
import { argumentError } from '@cluster/core/support';
import { calls } from '../../arguments.ts';
import { type KeyPair, ServerCertificate } from './certificate.ts';
import { type TokenOptions, Tokens } from './tokens.ts';

const local = new BlockList();
local.addSubnet('127.0.0.0', 8, 'ipv4');
local.addAddress('::1', 'ipv6');

/**
 * Validates options as `serveSql()` does, except for the address.
 * @throws ClusterError `SQL_ARGUMENT_INVALID`, or Node's error if the certificate cannot be used
 */
export async function checkServerOptions(
  options: TokenOptions & { readonly tls?: KeyPair | undefined },
): Promise<void> {
  calls.check('serveSql', {}, options);
  // oxlint-disable-next-line typescript/no-meaningless-void-operator -- the constructor validates the options
  void new Tokens(options);
  if (options.tls !== undefined) await ServerCertificate.load(options.tls);
}

/**
 * @param isSafe whether the server has a certificate and a token.
 * @throws ClusterError `SQL_ARGUMENT_INVALID`
 */
export function checkedAddress(
  bind: string,
  isSafe: boolean,
): { readonly host: string; readonly port: number } {
  const [, six, other, port] = /^(?:\[([^\]]+)\]|([^:]+)):(\d{1,5})$/.exec(bind) ?? [];
  const host = six ?? other;
  if (host === undefined || Number(port) > 65_535)
    throw argumentError('SQL_ARGUMENT_INVALID', 'serveSql(options.bind) must be `host:port`', bind);
  const isLocal = host === 'localhost' || local.check(host, isIPv6(host) ? 'ipv6' : 'ipv4');
  if (isLocal || isSafe) return { host, port: Number(port) };
  throw argumentError(
    'SQL_ARGUMENT_INVALID',
    'a non-loopback address would expose the database without a certificate and a token',
    bind,
    'Pass `tls` and `token`, or bind to a loopback address such as 127.0.0.1:8080.',
  );
}
