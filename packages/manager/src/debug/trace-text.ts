/** The trace of a node as text, without the secrets of its configuration: traces are shown to others. */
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
    throw managerError('MANAGER_CONFIG_INVALID', 'trace.steps is 0: nothing was recorded.');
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
    note: `live node ${nodeId}; ${recorder.dropped} older records are gone`,
  };
  const records = [...recorder.dump(header)];
  return encodeTrace(hasValues ? records : withoutValues(records));
}
