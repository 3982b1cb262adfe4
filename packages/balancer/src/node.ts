/** @packageDocumentation The balancer on Node, with the system's clock and a random seed. */
import type { TelemetryOptions, TraceOptions } from '@cluster/core';
import { systemClock, systemRandom } from '@cluster/core/node';
import { withRecording } from '@cluster/core/node/support';
import { nodeIdIn, recordedPorts, splitTelemetry, startWithSignal } from '@cluster/core/support';
import { calls } from './arguments.ts';
import { Balancer } from './balancer.ts';
import type { EndpointInput } from './core/endpoint.ts';
import type { BalancerConfigInput } from './generated/options.ts';
import type { BalancerPorts } from './ports.ts';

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
  ports: Partial<Omit<BalancerPorts, 'recording'>> = {},
): Promise<Balancer> {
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
        return balancer;
      }),
  );
}
