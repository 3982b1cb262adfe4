import type { Clock, Logger } from '@cluster/core';
import { throwIfAborted } from '@cluster/core/support';
import { leaseTimings } from '@cluster/leases';
import { coordinationSettings } from '@cluster/leases/support';
import type { ManagerConfig } from '../../base/config.ts';
import { Deadline } from '../../base/deadline.ts';

/**
 * Waits until the node leases of a cluster that has been restored or recovered have expired. A process that has outlived that cluster
 * trusts its locks until then, and the new control store has no record of them. An etcd keeps its records, so it needs no wait.
 *
 * The main log waits, and not just the control store: nodes that join later cannot tell that the cluster was restored, and the
 * revocations in the control store must be readable as soon as the data is.
 */
export async function waitForOldLeases(
  {
    config,
    clock,
    logger,
  }: { readonly config: ManagerConfig; readonly clock: Clock; readonly logger: Logger },
  signal: AbortSignal,
): Promise<void> {
  const settings = coordinationSettings(config.coordination);
  if (settings === null || settings.etcd !== undefined) return;
  const waitMs = Math.round(leaseTimings(settings.leaseTtlMs).outlastMs);
  logger.log('info', 'waiting for the node leases of the previous cluster to expire', { waitMs });
  await new Deadline(clock, waitMs, signal).sleep(waitMs);
  throwIfAborted(signal);
}
