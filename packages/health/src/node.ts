/** @packageDocumentation Health monitoring on Node, with TCP and HTTP probes, the system's clock and a random seed. */
import type { TelemetryOptions, TraceOptions } from '@cluster/core';
import { systemClock, systemRandom } from '@cluster/core/node';
import { withRecording } from '@cluster/core/node/support';
import {
  argumentError,
  nodeIdIn,
  type Optional,
  recordedPorts,
  splitTelemetry,
  startWithSignal,
} from '@cluster/core/support';
import { calls, peerOf } from './arguments.ts';
import { parseHealthConfig } from './config.ts';
import type { HealthConfigInput } from './generated/options.ts';
import { HealthMonitor } from './health-monitor.ts';
import { httpProber, isUrl, parseUrl } from './node/http-prober.ts';
import { parseHost, tcpProber } from './node/tcp-prober.ts';
import type { HealthPorts, Prober } from './ports.ts';

export { httpProber, type HttpProberOptions } from './node/http-prober.ts';
export { tcpProber } from './node/tcp-prober.ts';

/** The settings of a health monitor, and how to start it. */
export interface StartHealthOptions extends HealthConfigInput, TelemetryOptions, TraceOptions {
  /**
   * The initial peers: each a `host:port` (TCP probes), a URL (HTTP probes), or any name that your own prober understands. Default: none.
   */
  readonly endpoints?: readonly (string | { readonly nodeId: string })[] | undefined;
  /** Further initial peers, like `endpoints`. */
  readonly hosts?: readonly string[] | undefined;
  /** Aborts the start, or stops the monitor if it fires later. */
  readonly signal?: AbortSignal | undefined;
}

/**
 * Starts a monitor. It resolves before the first probes complete; `settled()` waits for them.
 * @param ports a logger, metrics, or a prober. Default: {@link httpProber} for URLs, otherwise {@link tcpProber}.
 * @throws ClusterError `HEALTH_CONFIG_INVALID`, `HEALTH_ARGUMENT_INVALID`, `HEALTH_HOST_INVALID` or `HEALTH_ABORTED`.
 */
export async function startHealth(
  options: StartHealthOptions = {},
  ports: Optional<Omit<HealthPorts, 'recording'>> = {},
): Promise<HealthMonitor> {
  calls.check('startHealth', { options, ports });
  const [{ hosts: given = [], endpoints = [], signal, trace, inspect, ...settings }, all] = splitTelemetry(
    options,
    ports,
  );
  calls.check('startHealth', { hosts: given, endpoints });
  const hosts = [...given, ...endpoints.map(peerOf)];
  const config = { ...settings, nodeId: settings.nodeId ?? nodeIdIn(trace) };
  const { nodeId, pathsMax } = parseHealthConfig(config);
  if (new Set(hosts).size > pathsMax)
    throw argumentError(
      'HEALTH_CONFIG_INVALID',
      `The list of ${hosts.length} hosts exceeds pathsMax (${pathsMax})`,
    );
  const { logger, tracer } = all;
  return startWithSignal(
    { signal, abortedCode: 'HEALTH_ABORTED', invalidCode: 'HEALTH_ARGUMENT_INVALID', logger },
    () =>
      withRecording(
        { trace, inspect },
        { nodeId, code: 'HEALTH_CONFIG_INVALID', logger, tracer },
        (recording) => watchHosts(hosts, config, { ...all, ...recordedPorts(recording) }),
      ),
  );
}

/**
 * The synchronous form of {@link startHealth}, without `signal`, `trace` and `inspect`.
 * @throws ClusterError `HEALTH_CONFIG_INVALID`, `HEALTH_ARGUMENT_INVALID` or `HEALTH_HOST_INVALID`.
 */
export function watchHosts(
  hosts: readonly string[],
  config: HealthConfigInput = {},
  ports: Optional<HealthPorts> = {},
): HealthMonitor {
  const { timeoutMs } = parseHealthConfig(config);
  const { clock = systemClock, prober = defaultProber(timeoutMs), seed = systemRandom.u32() } = ports;
  // Validated before the first timer is set, so that a failed start leaves nothing running.
  for (const peer of hosts) {
    if (ports.prober !== undefined) calls.check('watch', { peer });
    else if (isUrl(peer)) parseUrl(peer);
    else parseHost(peer);
  }
  const monitor = new HealthMonitor(config, { ...ports, clock, prober, seed });
  for (const host of hosts) monitor.watch(host);
  return monitor;
}

function defaultProber(timeoutMs: number): Prober {
  const [http, tcp] = [httpProber({ timeoutMs }), tcpProber({ timeoutMs })];
  return { probe: (peer, done) => (isUrl(peer) ? http : tcp).probe(peer, done) };
}
