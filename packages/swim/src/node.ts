/** @packageDocumentation Membership on Node, with UDP and TCP sockets, AES-GCM encryption and a data directory. */
import type { Address, AnyLogger, Metrics, TelemetryOptions, TraceOptions, Tracer } from '@cluster/core';
import {
  fileDisk,
  resolveAddress,
  systemClock,
  systemRandom,
  tcpStreams,
  udpDatagrams,
} from '@cluster/core/node';
import { withRecording } from '@cluster/core/node/support';
import {
  argumentError,
  recordedPorts,
  splitTelemetry,
  startWithSignal,
  TimerLag,
  toAddress,
  withCallerFrames,
  withoutUndefined,
} from '@cluster/core/support';
import { calls } from './arguments.ts';
import type { SwimConfigInput } from './generated/options.ts';
import { type DatacenterConfigInput, parseDatacenterConfig } from './datacenter/config.ts';
import { Datacenter } from './datacenter/datacenter.ts';
import { keyring } from './node/keyring.ts';
import type { Admission, IncarnationStore, KeyStore, PeerStore, SwimDelegate, SwimPorts } from './ports.ts';
import { diskIncarnations, diskKeys, diskPeers } from './stores.ts';
import { type Cancellable, joinInBackground, parseSeeds, type Seeds, Swim } from './swim.ts';

export { keyring } from './node/keyring.ts';

/** The settings of a member, and how to start it. `signal` aborts the start, or stops the member, without leaving, if it fires later. */
export interface SwimOptions
  extends Omit<SwimConfigInput, 'name' | 'bind' | 'advertise'>, TraceOptions, Cancellable, TelemetryOptions {
  /** The member's name, unique in the pool. Either it or `name` is required. */
  readonly nodeId?: string | undefined;
  readonly name?: string | undefined;
  /** The gossip address, such as `'10.0.0.1:7946'`. Default: a free loopback port. */
  readonly bind?: string | Address | undefined;
  /** The address that others dial. Default: the bound one. */
  readonly advertise?: string | Address | undefined;
  /** Seeds that the member joins in the background. It retries until one responds, so members can start in any order. */
  readonly join?: Seeds | undefined;
}

const signalCodes = { abortedCode: 'SWIM_ABORTED', invalidCode: 'SWIM_ARGUMENT_INVALID' };

/** Optional ports of a member on Node. */
export interface SwimExtras {
  readonly logger?: AnyLogger | undefined;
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

/** One for all members of a process, because they share its event loop. */
const timerLag = new TimerLag(systemClock);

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
    clock: timerLag.clock,
    lagMs: () => timerLag.ms,
    datagrams: udpDatagrams(),
    streams: tcpStreams(),
    seed: systemRandom.u32(),
    cipher: gossipKeys.length === 0 ? undefined : keyring(gossipKeys),
    resolver: { resolve: resolveAddress },
    ...stores,
    ...withoutUndefined(extras),
  };
}

/**
 * Starts a member of a datacenter's LAN pool and of the WAN pool.
 * @throws ClusterError `SWIM_DATACENTER_CONFIG_INVALID`, or as `startSwim`.
 */
export async function startDatacenter(
  { signal, ...config }: DatacenterConfigInput & Cancellable,
  extras: Pick<SwimExtras, 'logger'> & {
    readonly lan?: SwimExtras | undefined;
    readonly wan?: SwimExtras | undefined;
  } = {},
): Promise<Datacenter> {
  const { lan, wan } = parseDatacenterConfig(config);
  const { logger } = extras;
  const datacenter = await startWithSignal(
    { ...signalCodes, signal, logger: extras.lan?.logger ?? logger },
    () =>
      Datacenter.start(config, {
        lan: swimPorts(lan, { logger, ...withoutUndefined(extras.lan) }),
        wan: swimPorts(wan, { logger, ...withoutUndefined(extras.wan) }),
      }),
  );
  for (const pool of [datacenter.lan, datacenter.wan]) withCallerFrames(pool);
  return datacenter;
}

/**
 * Starts a member. It resolves before the member has joined its seeds, or rejoined the members stored in `dataDir`.
 * @throws ClusterError `SWIM_CONFIG_INVALID`, `SWIM_KEY_INVALID`, `SWIM_PORT_IN_USE`, `SWIM_ABORTED`, or a disk or network error.
 */
export async function startSwim(options: SwimOptions, ports: SwimExtras = {}): Promise<Swim> {
  calls.check('startSwim', { options, ports });
  const [{ signal, trace, inspect, join = [], ...settings }, extras] = splitTelemetry(options, ports);
  calls.check('startSwim', { join });
  const seeds = parseSeeds(join);
  const config = toConfig(settings);
  const { logger, tracer } = extras;
  const swim = await startWithSignal({ ...signalCodes, signal, logger }, () =>
    withRecording(
      { trace, inspect },
      { nodeId: config.name, code: 'SWIM_CONFIG_INVALID', logger, tracer },
      (recording) => Swim.start(config, { ...swimPorts(config, extras), ...recordedPorts(recording) }),
    ),
  );
  if (seeds.length > 0) joinInBackground(swim, seeds);
  return swim;
}

/** The schema validates the result. */
function toConfig({ nodeId, name = nodeId, bind, advertise, ...settings }: SwimOptions): SwimConfigInput {
  if (nodeId !== undefined && nodeId !== name)
    throw argumentError(
      'SWIM_CONFIG_INVALID',
      'nodeId and name are the same setting, so they must not differ',
    );
  return { ...settings, name, bind: toAddress(bind), advertise: toAddress(advertise) } as SwimConfigInput;
}
