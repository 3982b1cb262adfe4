import { ClusterError, type Done, MetricsRegistry } from '@cluster/core';
import {
  type HealthConfigInput,
  type HealthEvent,
  HealthMonitor,
  type HealthPorts,
  type PathHealth,
  type ProbeAnswer,
} from '../../src/index.ts';
import { VirtualClock } from '@cluster/sim';

interface Sent {
  readonly peer: string;
  readonly atMs: number;
  readonly done: Done<number | ProbeAnswer>;
  readonly datagrams: number;
}

export const unreachable: ClusterError = new ClusterError({
  code: 'TEST_UNREACHABLE',
  fault: 'environment',
  message: 'The peer cannot be reached.',
  advice: 'None: this is a test.',
});

export interface Workbench {
  readonly monitor: HealthMonitor;
  readonly clock: VirtualClock;
  readonly metrics: MetricsRegistry;
  readonly events: HealthEvent[];
  readonly sent: readonly Sent[];
  /** Advances to the next probe of the only path and completes it: with a round-trip time, 'error', or 'silence' until the timeout. */
  readonly probe: (end: number | ProbeAnswer | 'error' | 'silence') => void;
  readonly quality: () => PathHealth;
}

/** A monitor in virtual time, watching one path to `p`; probes end as the test says. */
export function workbench(config: HealthConfigInput = {}, ports: Partial<HealthPorts> = {}): Workbench {
  const clock = new VirtualClock();
  const metrics = new MetricsRegistry();
  const sent: Sent[] = [];
  const prober = {
    probe: (peer: string, done: Done<number | ProbeAnswer>, datagrams = 0) =>
      void sent.push({ peer, done, datagrams, atMs: clock.nowMs() }),
  };
  const monitor = new HealthMonitor(
    { jitter: 0, retryMs: 5000, ...config },
    { clock, prober, metrics, seed: 5, ...ports },
  );
  const events: HealthEvent[] = [];
  monitor.onEvent((event) => void events.push(event));
  monitor.watch('p');
  const { intervalMs, timeoutMs } = monitor.config;
  const probe = (end: number | ProbeAnswer | 'error' | 'silence'): void => {
    clock.runUntil(sent.length === 0 ? 0 : (sent.at(-1)?.atMs ?? 0) + intervalMs);
    if (end === 'silence') clock.advance(timeoutMs);
    else if (end === 'error') sent.at(-1)?.done({ ok: false, error: unreachable });
    else sent.at(-1)?.done({ ok: true, value: end });
  };
  const quality = (): PathHealth => monitor.quality('p') as PathHealth;
  return { monitor, clock, metrics, events, sent, probe, quality };
}
