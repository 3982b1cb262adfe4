/** @packageDocumentation Membership on Node, with UDP and TCP sockets, AES-GCM encryption and a data directory. */
import { type Logger, type Metrics, startWithSignal, type TraceOptions, type Tracer } from '@cluster/core';
import {
  fileDisk,
  resolveAddress,
  systemClock,
  systemRandom,
  tcpStreams,
  udpDatagrams,
  withRecording,
} from '@cluster/core/node';
import { calls } from './arguments.ts';
import type { SwimConfigInput } from './generated/options.ts';
import { type DatacenterConfigInput, parseDatacenterConfig } from './datacenter/config.ts';
import { Datacenter } from './datacenter/datacenter.ts';
import { keyring } from './node/keyring.ts';
import type { Admission, IncarnationStore, KeyStore, PeerStore, SwimDelegate, SwimPorts } from './ports.ts';
import { diskIncarnations, diskKeys, diskPeers } from './stores.ts';
import { type Cancellable, Swim } from './swim.ts';

export { keyring } from './node/keyring.ts';

/** The settings of a member, and how to start it. `signal` aborts the start, or stops the member, without leaving, if it fires later. */
export type StartSwimOptions = SwimConfigInput & TraceOptions & Cancellable;

const signalCodes = { abortedCode: 'SWIM_ABORTED', invalidCode: 'SWIM_ARGUMENT_INVALID' };

/** Optional ports of a member on Node. */
export interface SwimExtras {
  readonly logger?: Logger | undefined;
  readonly metrics?: Metrics | undefined;
  readonly tracer?: Tracer | undefined;
  /** Replaces the file for the incarnation in `dataDir`. */
  readonly incarnations?: IncarnationStore | undefined;
  /** Replaces the file for the known members in `dataDir`. */
  readonly peers?: PeerStore | undefined;
  /** Replaces the file for the gossip keys in `dataDir`. */
  readonly keys?: KeyStore | undefined;
  readonly delegate?: SwimDelegate | undefined;
  readonly admission?: Admission | undefined;
  readonly onFailure?: SwimPorts['onFailure'];
}

/** Creates the Node ports for a configuration. @throws ClusterError `SWIM_KEY_INVALID`. */
export function swimPorts(config: SwimConfigInput, extras: SwimExtras = {}): SwimPorts {
  const { gossipKeys = [], dataDir } = config ?? {};
  const disk = dataDir === undefined ? null : fileDisk(dataDir);
  const stores = disk && {
    incarnations: diskIncarnations(disk, 'swim'),
    peers: diskPeers(disk, 'swim'),
    keys: diskKeys(disk, 'swim'),
  };
  return {
    clock: systemClock,
    datagrams: udpDatagrams(),
    streams: tcpStreams(),
    seed: systemRandom.u32(),
    cipher: gossipKeys.length === 0 ? undefined : keyring(gossipKeys),
    resolver: { resolve: resolveAddress },
    ...stores,
    ...extras,
  };
}

/**
 * Starts a member of a datacenter's LAN pool and of the WAN pool.
 * @throws ClusterError `SWIM_DATACENTER_CONFIG_INVALID`, or as `startSwim`.
 */
export async function startDatacenter(
  { signal, ...config }: DatacenterConfigInput & Cancellable,
  extras: { readonly lan?: SwimExtras; readonly wan?: SwimExtras } = {},
): Promise<Datacenter> {
  const { lan, wan } = parseDatacenterConfig(config);
  return startWithSignal({ ...signalCodes, signal, logger: extras.lan?.logger }, () =>
    Datacenter.start(config, { lan: swimPorts(lan, extras.lan), wan: swimPorts(wan, extras.wan) }),
  );
}

/**
 * Starts a member. It is alone until it joins, or rejoins the members stored in `dataDir`.
 * @throws ClusterError `SWIM_CONFIG_INVALID`, `SWIM_KEY_INVALID`, `SWIM_PORT_IN_USE`, `SWIM_ABORTED`, or a disk or network error.
 */
export async function startSwim(options: StartSwimOptions, extras: SwimExtras = {}): Promise<Swim> {
  calls.check('startSwim', { options, ports: extras });
  const { signal, trace, inspect, ...config } = options;
  const { logger, tracer } = extras;
  return startWithSignal({ ...signalCodes, signal, logger }, () =>
    withRecording(
      { trace, inspect },
      { nodeId: config.name, code: 'SWIM_CONFIG_INVALID', logger, tracer },
      (recording) =>
        Swim.start(config, { ...swimPorts(config, extras), tracer: recording.tracer, recording }),
    ),
  );
}
