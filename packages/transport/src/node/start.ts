import { randomBytes } from 'node:crypto';
import {
  type AnyLogger,
  type Clock,
  ClusterError,
  type Metrics,
  type Recording,
  type Tracer,
  type WallClock,
} from '@cluster/core';
import { systemClock, systemWallClock } from '@cluster/core/node';
import { markShared, readTextFile, withRecording } from '@cluster/core/node/support';
import { recordedPorts, splitTelemetry, startWithSignal } from '@cluster/core/support';
import { calls } from '../arguments.ts';
import { parseTransportConfig, type TransportConfig } from '../config.ts';
import { guardDirectory } from '../directory.ts';
import type { TransportConfigInput } from '../generated/options.ts';
import type { PeerDirectory, TransportPorts } from '../ports.ts';
import { nodeDeflate } from './deflate.ts';
import { inspectCredentials, type TlsCredentials } from './credentials.ts';
import { NodeTransport } from './node-transport.ts';
import { selfTestHandshake } from './tls-self-test.ts';
import { openRelayed, serveRelays } from './relay.ts';
import { secureSetupWithServer } from './secure-context.ts';
import { expandOptions, type TransportOptions } from './start-options.ts';
import { TlsStreams } from './tls-streams.ts';

/** Faster than queueMicrotask, which makes an AsyncResource for each call. */
const soon = (run: () => void): void => void Promise.resolve().then(run);

/** The long form of {@link TransportOptions}: the settings and PEM credentials. */
export interface StartOptions extends TransportConfigInput {
  readonly tls: TlsCredentials;
}

/** The dependencies of a transport on Node. `startTransport` accepts any subset. */
export interface StartPorts {
  readonly directory: PeerDirectory;
  readonly logger?: AnyLogger | undefined;
  readonly metrics?: Metrics | undefined;
  readonly tracer?: Tracer | undefined;
  /** Whether the trace includes every frame. Default: only retransmitted and dropped frames. */
  readonly tracesFrames?: boolean | undefined;
  readonly onFailure?: TransportPorts['onFailure'];
  /** For tests. */
  readonly clock?: Clock | undefined;
  readonly wallClock?: WallClock | undefined;
}

/** The default limit on concurrently relayed connections. */
const relaysMaxDefault = 64;

/**
 * Validates the certificate and starts listening, unless `bind` is null. Peers are dialled on first use.
 * @throws ClusterError `TRANSPORT_CONFIG_INVALID`, `TRANSPORT_CERTIFICATE_*`, `TRANSPORT_IDENTITY_MISMATCH`,
 * `TRANSPORT_CLUSTER_MISMATCH`, `TRANSPORT_AUTHORITY_UNREADABLE`, `TRANSPORT_PORT_IN_USE`, `TRANSPORT_BIND_FAILED`, `TRANSPORT_ABORTED`.
 */
export async function startTransport(
  options: TransportOptions,
  ports: { readonly [Port in keyof StartPorts]?: StartPorts[Port] | undefined } = {},
): Promise<NodeTransport> {
  const [{ signal, trace, inspect, ...settings }, all] = splitTelemetry(options ?? {}, ports ?? {});
  const { input, directory } = expandOptions(settings, all.directory);
  const config = parseTransportConfig(input);
  if (all.directory !== undefined) calls.check('startTransport', { directory: all.directory });
  const { logger, tracer } = all;
  const source = { nodeId: config.nodeId, code: 'TRANSPORT_CONFIG_INVALID', logger, tracer };
  const codes = { abortedCode: 'TRANSPORT_ABORTED', invalidCode: 'TRANSPORT_ARGUMENT_INVALID' };
  const except = ['request', 'send', 'post', 'isReady'];
  return startWithSignal({ signal, logger, ...codes, except }, async () => {
    const tls = settings.tls === 'development' ? await developmentCredentials(config) : settings.tls;
    return withRecording({ trace, inspect }, source, (recording) =>
      open(input, config, tls, { ...all, directory, recording }),
    );
  });
}

async function developmentCredentials({ clusterName, nodeId }: TransportConfig): Promise<TlsCredentials> {
  // Loaded on demand: the X.509 library is large, and production nodes do not need it.
  const { developmentIdentity } = await import('./development-ca.ts');
  return (await developmentIdentity(clusterName, nodeId)).tls;
}

async function open(
  input: TransportConfigInput,
  config: TransportConfig,
  tls: TlsCredentials,
  ports: StartPorts & { readonly recording: Recording },
): Promise<NodeTransport> {
  const { nodeId, clusterName, bind, handshakeTimeoutMs, handshakesMax } = config;
  const wallClock = ports.wallClock ?? systemWallClock;
  const read = inspectCredentials(tls, { nodeId, clusterName, listens: bind !== null }, wallClock);
  const setup = secureSetupWithServer(tls, read.chain, handshakeTimeoutMs);
  await selfTestHandshake(setup.server, setup.context, bind !== null);
  const streams = new TlsStreams(setup, { handshakeTimeoutMs, handshakesMax });
  const core = {
    clock: ports.clock ?? systemClock,
    streams,
    directory: ports.directory,
    seed: randomBytes(4).readUInt32LE(),
    bootId: randomBytes(12).toString('hex'),
    soon,
    // A single message is written before setImmediate is even called.
    defer: (run: () => void) => soon(() => void setImmediate(run)),
    // A plain Uint8Array, because Buffer's `slice` does not copy.
    allocate: (bytes: number) => new Uint8Array(Buffer.allocUnsafeSlow(bytes).buffer),
    markShared,
    compressor: nodeDeflate(config.compressionLevel),
    logger: ports.logger,
    metrics: ports.metrics,
    ...recordedPorts(ports.recording),
    tracesFrames: ports.tracesFrames ?? false,
    onFailure: ports.onFailure,
  };
  const transport = new NodeTransport(input, config, read, streams, core, wallClock);
  if (config.relay === true) {
    streams.openRelayed = (relay) => openRelayed(transport, relay);
    serveRelays(
      transport,
      guardDirectory(ports.directory, ports.logger),
      config.relaysMax ?? relaysMaxDefault,
    );
  }
  try {
    return await transport.start();
  } catch (error) {
    await transport.stop();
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
      message: `Cannot read ${path} (${(error as NodeJS.ErrnoException).code ?? 'unknown'}).`,
      advice: 'Check the path and the file permissions.',
      cause: error,
    });
  }
}
