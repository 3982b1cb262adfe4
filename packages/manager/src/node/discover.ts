/** Finds the nodes behind plain addresses and DNS names. The transport dials by node ID, which a TLS handshake reveals. */
import dns from 'node:dns/promises';
import { connect } from 'node:tls';
import { type Address, formatAddress } from '@cluster/core';
import { describeError, formatDuration } from '@cluster/core/support';
import { parseAddress } from '../base/config.ts';
import { managerError } from '../base/errors.ts';
import { seedsOf } from './seeds.ts';
import { identityOfCertificate, type LoadedTls } from './tls.ts';

export interface DiscoverOptions {
  readonly tls: LoadedTls;
  readonly timeoutMs: number;
  readonly signal: AbortSignal;
  readonly onFound: (nodeId: string, address: Address) => void;
}

/**
 * Probes every address of the entries concurrently, and resolves when the first node is found. The others are reported as they respond.
 * The result is only a hint: the transport verifies the certificate of a node when it connects.
 * @throws AggregateError if no node is found.
 */
export async function discoverNodes(entries: readonly string[], options: DiscoverOptions): Promise<void> {
  const probeAll = async (seed: string): Promise<void> => {
    const { host, port } = parseAddress(seed);
    const found = await dns.lookup(host, { all: true });
    await Promise.any(
      found.map(async ({ address }) =>
        options.onFound(await nodeAt({ host: address, port }, options), { host: address, port }),
      ),
    );
  };
  await Promise.any((await seedsOf(entries)).map(probeAll));
}

function nodeAt(
  address: Address,
  { signal, timeoutMs, tls: { cert, key } }: DiscoverOptions,
): Promise<string> {
  return new Promise((resolve, reject) => {
    const fail = (reason: string): void => {
      socket.destroy();
      reject(managerError('MANAGER_CONNECT_FAILED', `${formatAddress(address)}: ${reason}.`));
    };
    const abort = (): void => fail('the client is closed');
    const socket = connect(
      { ...address, cert, key, minVersion: 'TLSv1.3', rejectUnauthorized: false },
      () => {
        const certificate = socket.getPeerX509Certificate();
        const identity = certificate && identityOfCertificate(certificate);
        if (identity?.role !== 'node') return fail('its certificate does not identify a node');
        socket.destroy();
        resolve(identity.id);
      },
    );
    socket.setTimeout(timeoutMs, () => fail(`no TLS handshake within ${formatDuration(timeoutMs)}`));
    socket.on('error', (error) => fail(describeError(error)));
    socket.on('close', () => signal.removeEventListener('abort', abort));
    if (signal.aborted) abort();
    else signal.addEventListener('abort', abort);
  });
}
