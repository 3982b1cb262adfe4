import { availableParallelism, cpus, loadavg } from 'node:os';

/** Describes the machine; a load average near or above the number of cores means that other processes were running too. */
export const machine = (): Readonly<Record<string, unknown>> => ({
  node: process.versions.node,
  platform: `${process.platform} ${process.arch}`,
  cpu: cpus()[0]?.model ?? 'unknown',
  cores: availableParallelism(),
  loadAverage: Number((loadavg()[0] ?? 0).toFixed(2)),
});
