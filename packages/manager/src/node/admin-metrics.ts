/** The Prometheus exposition of a node: its metrics, its health checks and its process metrics. */
import { readdirSync } from 'node:fs';
import { performance } from 'node:perf_hooks';
import { getHeapStatistics } from 'node:v8';
import { type Metrics, MetricsRegistry } from '@cluster/core';
import { healthCheckNames } from '../operations/health/checks/check.ts';
import type { PortableManager } from '../manager.ts';

/** The part of a manager that its metrics come from. */
export type MeasuredManager = Pick<PortableManager, 'getAllMetrics' | 'healthCheck' | 'nodeId'>;

type Family = Record<string, { readonly help: string; readonly value: number }>;

export async function metricsText(
  manager: MeasuredManager,
  registry: Pick<MetricsRegistry, 'prometheus'>,
  { version, utilization }: { readonly version: string; readonly utilization: () => number },
): Promise<string> {
  const node = new MetricsRegistry();
  const { ready, checks } = await manager.healthCheck();
  for (const name of healthCheckNames) {
    const failed = checks.some((check) => check.name === name && !check.ok);
    node
      .gauge('check_failed', {
        help: '1 while this check of healthCheck() is failing.',
        labels: { check: name },
      })
      .set(Number(failed));
  }
  const labels = { node: manager.nodeId, version };
  node.gauge('node_info', { help: 'Node name and application version.', labels }).set(1);
  const { failover } = manager.getAllMetrics();
  set(node, {
    ready: { help: '1 while the node is ready.', value: Number(ready) },
    transactions_in_doubt: {
      help: 'In-doubt transactions on this node.',
      value: failover['transactions_in_doubt'] ?? 0,
    },
    oldest_transaction_in_doubt_ms: {
      help: 'Age of the oldest in-doubt transaction on this node.',
      value: failover['oldest_transaction_in_doubt_ms'] ?? 0,
    },
    applying_ms: {
      help: 'How long the batch of Raft log entries that is being applied has taken so far.',
      value: failover['applying_ms'] ?? 0,
    },
    last_scrub_time_ms: {
      help: 'When all database pages were last verified, since the Unix epoch; 0 without page checksums.',
      value: failover['last_scrub_time_ms'] ?? 0,
    },
  });
  node
    .counter('scrubbed_pages', { help: 'Database pages whose checksum was verified.' })
    .add(failover['scrubbed_pages'] ?? 0);
  const own = new MetricsRegistry('');
  set(own, processMetrics(utilization));
  own.counter('process_cpu_seconds_total', { help: 'CPU time of the process.' }).add(cpuSeconds());
  return [registry, node, own].map((one) => one.prometheus({ baseUnits: true })).join('');
}

function set(registry: Pick<Metrics, 'gauge'>, family: Family): void {
  for (const [name, { help, value }] of Object.entries(family)) registry.gauge(name, { help }).set(value);
}

function cpuSeconds(): number {
  const { user, system } = process.cpuUsage();
  return (user + system) / 1e6;
}

/** They use the standard Prometheus names for process metrics. */
function processMetrics(utilization: () => number): Family {
  const { used_heap_size: heapUsed } = getHeapStatistics();
  const openFiles = openFileCount();
  return {
    process_resident_memory_bytes: { help: 'Resident memory of the process.', value: residentBytes() },
    process_start_time_seconds: {
      help: 'When the process started, in seconds since the Unix epoch.',
      value: Math.round(performance.timeOrigin) / 1000,
    },
    nodejs_heap_used_bytes: { help: 'Heap in use.', value: heapUsed },
    nodejs_heap_limit_bytes: {
      help: 'Heap size limit.',
      value: getHeapStatistics().heap_size_limit,
    },
    nodejs_eventloop_utilization_ratio: {
      help: 'Recent event loop utilization.',
      value: utilization(),
    },
    ...(openFiles === null ? {} : { process_open_fds: { help: 'Open file descriptors.', value: openFiles } }),
  };
}

/** Reading it needs a file descriptor, and the other metrics matter most when there is none. */
function residentBytes(): number {
  try {
    return process.memoryUsage.rss();
  } catch {
    return 1024 * process.resourceUsage().maxRSS;
  }
}

/** Null if the operating system does not report it. */
function openFileCount(): number | null {
  try {
    return readdirSync('/proc/self/fd').length;
  } catch {
    return null;
  }
}
