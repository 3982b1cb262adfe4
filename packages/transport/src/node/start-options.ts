/** The options of `startTransport`, and how their short forms expand to settings, credentials and a directory. */
import { isIP } from 'node:net';
import {
  type Address,
  ClusterError,
  parseConfig,
  type TelemetryOptions,
  type TraceOptions,
} from '@cluster/core';
import { toAddress } from '@cluster/core/support';
import * as z from 'zod';
import type { TransportConfigInput } from '../generated/options.ts';
import type { PeerDirectory } from '../ports.ts';
import type { TlsCredentials } from './credentials.ts';

/** The options of `startTransport`: every setting, plus certificates, peer addresses, tracing and a signal. */
export interface TransportOptions
  extends Omit<TransportConfigInput, 'bind' | 'clusterName'>, TelemetryOptions, TraceOptions {
  /**
   * The CA, certificate and key as PEM text. `'development'` issues a certificate from a CA that all processes of this OS user share.
   * It is allowed only on loopback addresses.
   */
  readonly tls: TlsCredentials | 'development';
  /**
   * Must match the cluster name in every certificate. Required, except with development certificates, where it defaults to `development`.
   */
  readonly clusterName?: string | undefined;
  /**
   * The listen address, such as `'127.0.0.1:7000'`. Port 0 picks a free port, and null only dials. Default: this node's entry in `peers`,
   * or else a free loopback port with development certificates.
   */
  readonly bind?: string | Address | null | undefined;
  /** A static address list by node ID. It may include this node. For addresses that change, pass a `directory`, which is asked first. */
  readonly peers?: Readonly<Record<string, string | Address>> | undefined;
  /** Aborts the start. If it fires later, it stops the transport. */
  readonly signal?: AbortSignal | undefined;
}

/** The options without short forms. */
interface ExpandedOptions {
  readonly input: TransportConfigInput;
  readonly directory: PeerDirectory;
}

function parsePeers(peers: unknown): ReadonlyMap<string, Address> {
  if (peers === undefined) return new Map();
  const shape = { host: z.string().min(1), port: z.int().min(1).max(65_535) };
  const address = z.preprocess(toAddress, z.object(shape, 'must be "host:port" or { host, port }'));
  const schema = z.object({ peers: z.record(z.string(), address) });
  return new Map(Object.entries(parseConfig(schema, { peers }, 'TRANSPORT_CONFIG_INVALID').peers));
}

/**
 * The caller validates the returned settings.
 * @throws ClusterError `TRANSPORT_CONFIG_INVALID` for an invalid entry in `peers`.
 */
export function expandOptions(
  { tls, peers, ...settings }: Omit<TransportOptions, 'signal' | keyof TelemetryOptions | keyof TraceOptions>,
  directory: PeerDirectory | undefined,
): ExpandedOptions {
  const addresses = parsePeers(peers);
  const isDevelopment = tls === 'development';
  const {
    clusterName = isDevelopment ? 'development' : undefined,
    bind = addresses.get(settings.nodeId) ?? (isDevelopment ? '127.0.0.1:0' : undefined),
  } = settings;
  const input = { ...settings, clusterName, bind: toAddress(bind) } as TransportConfigInput;
  if (isDevelopment) for (const address of [input.bind, ...addresses.values()]) assertLoopback(address?.host);
  return {
    input,
    directory: {
      lookup: (nodeId) => directory?.lookup(nodeId) ?? addresses.get(nodeId),
      missed: (nodeId, address) => directory?.missed?.(nodeId, address),
    },
  };
}

function assertLoopback(host: unknown): void {
  if (typeof host !== 'string' || host === 'localhost' || host === '::1') return;
  if (isIP(host) === 4 && host.startsWith('127.')) return;
  throw new ClusterError({
    code: 'TRANSPORT_CONFIG_INVALID',
    fault: 'caller',
    message: `Development certificates are allowed only on loopback addresses, not on ${host}.`,
    advice: 'Use 127.0.0.1, or pass your own certificates as tls: { ca, cert, key }.',
  });
}
