/** @packageDocumentation The balancer on Node, with the system's clock and a random seed. */
import type { TelemetryOptions, TraceOptions } from '@cluster/core';
import { systemClock, systemRandom } from '@cluster/core/node';
import { withRecording } from '@cluster/core/node/support';
import {
  nodeIdIn,
  type Optional,
  recordedPorts,
  splitTelemetry,
  startWithSignal,
} from '@cluster/core/support';
import { calls } from './arguments.ts';
import { Balancer, runnerOf } from './balancer.ts';
import type { EndpointInput } from './core/endpoint.ts';
import type { BalancerConfigInput } from './generated/options.ts';
import { Fetcher, type FetchOptions } from './node/fetch.ts';
import type { BalancerPorts } from './ports.ts';

export type { FetchOptions };

/** A balancer that can send HTTP requests itself. */
export interface NodeBalancer extends Balancer {
  /**
   * The standard `fetch`, over endpoints that are base URLs. It needs no `this`, so a library can take it. The path and query of `input`
   * are appended to the picked endpoint; the origin of an absolute URL is ignored.
   *
   * An idempotent request is retried after a network error or a 5xx status, and any other only if it was not sent. Both count against
   * the endpoint. A request is in flight until its response body ends, or has been unread for a second.
   * @returns the first response below 500, or else the last response.
   * @throws what `fetch` throws, such as the reason of `signal`; ClusterError `BALANCER_ATTEMPT_TIMEOUT`, `BALANCER_NO_ENDPOINT`,
   * `BALANCER_ENDPOINT_INVALID` or `BALANCER_STOPPED`; or what `pick` throws.
   */
  readonly fetch: (input: string | URL | Request, init?: FetchOptions) => Promise<Response>;
}

/** The settings of a balancer, and how to start it. */
export interface StartBalancerOptions extends BalancerConfigInput, TelemetryOptions, TraceOptions {
  /** The initial endpoints, as for {@link Balancer.setEndpoints}. Default: none. */
  readonly endpoints?: readonly (string | EndpointInput)[] | undefined;
  /** Aborts the start, or stops the balancer if it fires later. */
  readonly signal?: AbortSignal | undefined;
}

/** Called for every request. `run` adds the caller's frames itself. */
const except = ['pick', 'run', 'countServed'];

/**
 * Starts a balancer.
 * @param ports a logger, metrics or a replica map.
 * @throws ClusterError `BALANCER_CONFIG_INVALID`, `BALANCER_ABORTED`, or an error of {@link Balancer.setEndpoints}.
 */
export async function startBalancer(
  options: StartBalancerOptions = {},
  ports: Optional<Omit<BalancerPorts, 'recording'>> = {},
): Promise<NodeBalancer> {
  calls.check('startBalancer', { options, ports });
  const [{ endpoints = [], signal, trace, inspect, ...settings }, all] = splitTelemetry(options, ports);
  const config = { ...settings, nodeId: settings.nodeId ?? nodeIdIn(trace) };
  const { clock = systemClock, seed = systemRandom.u32(), logger, tracer } = all;
  const source = { nodeId: config.nodeId, code: 'BALANCER_CONFIG_INVALID', logger, tracer };
  return startWithSignal(
    { signal, abortedCode: 'BALANCER_ABORTED', invalidCode: 'BALANCER_ARGUMENT_INVALID', logger, except },
    () =>
      withRecording({ trace, inspect }, source, (recording) => {
        const balancer = new Balancer(config, { ...all, clock, seed, ...recordedPorts(recording) });
        balancer.setEndpoints(endpoints);
        return Object.assign(balancer, { fetch: new Fetcher(runnerOf(balancer), clock).fetch });
      }),
  );
}
