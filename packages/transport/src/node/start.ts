import { randomBytes } from 'node:crypto';
import {
  ClusterError,
  type Clock,
  type Logger,
  type Metrics,
  type Tracer,
  type WallClock,
} from '@cluster/core';
import { markShared, readTextFile, systemClock, systemWallClock } from '@cluster/core/node';
import { calls } from '../arguments.ts';
import { parseTransportConfig } from '../config.ts';
import type { TransportConfigInput } from '../generated/options.ts';
import type { PeerDirectory, TransportPorts } from '../ports.ts';
import { nodeDeflate } from './deflate.ts';
import { inspectCredentials, type TlsCredentials } from './credentials.ts';
import { NodeTransport } from './node-transport.ts';
import { isStandardCertificate } from './standard-certificate.ts';
import { selfTestHandshake } from './tls-self-test.ts';
import { openRelayed, serveRelays } from './relay.ts';
import { secureSetupWithServer } from './secure-context.ts';
import { TlsStreams } from './tls-streams.ts';

/** Faster than queueMicrotask, which makes an AsyncResource for each call. */
const soon = (run: () => void): void => void Promise.resolve().then(run);

/** The settings of a transport on Node, including its certificates. */
export interface StartOptions extends TransportConfigInput {
  readonly tls: TlsCredentials;
}

/** What a transport on Node needs from outside. */
export interface StartPorts {
  readonly directory: PeerDirectory;
  readonly logger?: Logger | undefined;
  readonly metrics?: Metrics | undefined;
  readonly tracer?: Tracer | undefined;
  /** Whether a trace has every frame. Default: only those that are sent again or given up. */
  readonly tracesFrames?: boolean | undefined;
  readonly onFailure?: TransportPorts['onFailure'];
  /** For tests. */
  readonly clock?: Clock | undefined;
  readonly wallClock?: WallClock | undefined;
}

/** How many connections a relay passes on at once by default. */
const relaysMaxDefault = 64;

/**
 * Checks the certificate, listens (unless `bind` is null), and is ready to dial.
 * @throws ClusterError: `TRANSPORT_CONFIG_INVALID`, `TRANSPORT_CERTIFICATE_*`, `TRANSPORT_IDENTITY_MISMATCH`,
 * `TRANSPORT_CLUSTER_MISMATCH`, `TRANSPORT_PORT_IN_USE`, `TRANSPORT_BIND_FAILED`.
 */
export async function startTransport(options: StartOptions, ports: StartPorts): Promise<NodeTransport> {
  const { tls, ...input } = options ?? {};
  const config = parseTransportConfig(input);
  calls.check('startTransport', { directory: ports?.directory });
  const { nodeId, clusterName, bind, handshakeTimeoutMs, handshakesMax } = config;
  const wallClock = ports.wallClock ?? systemWallClock;
  const read = inspectCredentials(tls, { nodeId, clusterName, listens: bind !== null }, wallClock);
  const setup = secureSetupWithServer(tls, read.chain, handshakeTimeoutMs);
  if (!isStandardCertificate(read)) await selfTestHandshake(setup.server, setup.context, bind !== null);
  const streams = new TlsStreams(setup, { handshakeTimeoutMs, handshakesMax });
  const core = {
    clock: ports.clock ?? systemClock,
    streams,
    directory: ports.directory,
    seed: randomBytes(4).readUInt32LE(),
    bootId: randomBytes(12).toString('hex'),
    soon,
    // A lone message is written first, and does not wait for the call of setImmediate.
    defer: (run: () => void) => soon(() => void setImmediate(run)),
    // As a plain array: methods of Buffer differ from it in what they copy.
    allocate: (bytes: number) => new Uint8Array(Buffer.allocUnsafeSlow(bytes).buffer),
    markShared,
    compressor: nodeDeflate(config.compressionLevel),
    logger: ports.logger,
    metrics: ports.metrics,
    tracer: ports.tracer,
    tracesFrames: ports.tracesFrames ?? false,
    onFailure: ports.onFailure,
  };
  const transport = new NodeTransport(input, config, read, streams, core, wallClock);
  if (config.relay === true) {
    streams.openRelayed = (relay) => openRelayed(transport, relay);
    serveRelays(transport, ports.directory, config.relaysMax ?? relaysMaxDefault);
  }
  try {
    return await transport.start();
  } catch (error) {
    await transport.close();
    throw error;
  }
}

/** Reads credentials from PEM files. @throws ClusterError `TRANSPORT_CERTIFICATE_UNREADABLE` naming the file. */
export async function readCredentials(files: {
  readonly ca: string | readonly string[];
  readonly cert: string;
  readonly key: string;
}): Promise<TlsCredentials> {
  const ca = await Promise.all([files.ca].flat().map(read));
  return { ca, cert: await read(files.cert), key: await read(files.key) };
}

async function read(path: string): Promise<string> {
  try {
    return await readTextFile(path);
  } catch (error) {
    throw new ClusterError({
      code: 'TRANSPORT_CERTIFICATE_UNREADABLE',
      fault: 'caller',
      message: `The file ${path} cannot be read (${(error as NodeJS.ErrnoException).code ?? 'unknown'}).`,
      advice: 'Check the path, and that this user may read it.',
      cause: error,
    });
  }
}
