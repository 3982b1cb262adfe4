/** What a node gives away before it leaves. If that fails, the others take it once the node is gone. */
import { describeError, toPromise } from '@cluster/core';
import type { Coordination } from '@cluster/leases';
import type { LogComponent } from '../replication/ports.ts';
import type { MessengerComponent } from '../messaging/ports.ts';
import { farewellMs } from '../config.ts';
import type { NodeContext } from '../context.ts';

/** Hands the leadership of a log to another voter, so that writes need not wait for an election. */
export async function handOverLeadership(
  log: LogComponent | null,
  messenger: Pick<MessengerComponent, 'isConnected'>,
  { nodeId, config, logger }: NodeContext,
): Promise<void> {
  if (log?.transferLeadership === undefined || log.status().role !== 'leader') return;
  const to = log.status().voters.find((voter) => voter !== nodeId && messenger.isConnected(voter));
  if (to === undefined) return;
  try {
    await log.transferLeadership(to, { timeoutMs: farewellMs(config) });
  } catch (error) {
    // The others elect a leader once this node is gone.
    logger.log('info', `the lead was not handed over to ${to}`, { error: describeError(error) });
  }
}

/** Ends the lease of this node, so that its sessions and its work go to other nodes at once, and not after its missing heartbeats. */
export async function endLease(
  coordination: Coordination | null,
  { config, logger }: NodeContext,
): Promise<void> {
  try {
    if (coordination !== null) {
      coordination.leases.stop();
      await toPromise<void>((done) => coordination.lease.end(farewellMs(config) / 2, done));
    }
  } catch (error) {
    logger.log('info', 'the lease controller will end the lease of this node', {
      error: describeError(error),
    });
  }
}
