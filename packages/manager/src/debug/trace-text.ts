/** Serializes the trace of a node without the secrets in its configuration, since traces are shared. */
import { encodeTrace, traceFormat, type TraceHeader, traceVersion } from '@cluster/core';
import { managerError } from '../errors.ts';
import type { NodeContext } from '../context.ts';
import { withoutValues } from './trace-values.ts';

/**
 * @param hasValues whether the commands of the logs are in it, with the data of the application.
 * @throws ClusterError `MANAGER_CONFIG_INVALID` when `trace.steps` is 0.
 */
export function traceOf(
  { config, nodeId, recorder, versions }: Pick<NodeContext, 'config' | 'nodeId' | 'recorder' | 'versions'>,
  hasValues: boolean,
): string {
  if (recorder === null)
    throw managerError('MANAGER_CONFIG_INVALID', 'No trace was recorded, because trace.steps is 0.');
  const { coordination } = config;
  const shown = {
    ...config,
    tls: undefined,
    gossipKeys: undefined,
    // The settings of etcd include its password and key.
    ...(coordination ? { coordination: { ...coordination, etcd: undefined } } : {}),
  };
  const header: TraceHeader = {
    kind: 'header',
    format: traceFormat,
    version: traceVersion,
    versions,
    config: { manager: shown },
    note: `live node ${nodeId}; ${recorder.dropped} older records were dropped`,
  };
  const records = [...recorder.dump(header)];
  return encodeTrace(hasValues ? records : withoutValues(records));
}
