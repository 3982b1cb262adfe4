/** Starts the planner where the node may come to run it, and lets any node ask for its moves. */
import type { CallOptions } from '@cluster/core';
import { describeError } from '@cluster/core/support';
import { tagNames } from '../../../network/membership/node-info.ts';
import { controlMessages } from '../../../network/messaging/control-messages.ts';
import { tryControl } from '../../../network/messaging/peer-support.ts';
import type { PlannedMove } from '../../../network/messaging/target-schemas.ts';
import { Planner } from './planner.ts';
import type { PlannerOptions } from './ports.ts';

export interface Placement {
  /** The moves in flight and those that wait; none if the main leader does not respond. It never rejects. */
  status(call: CallOptions): Promise<readonly PlannedMove[]>;
  stop(): void;
}

/** A node with much metadata starts without this tag. */
function announceBalancingBySize({
  context,
  membership,
}: Pick<PlannerOptions, 'context' | 'membership'>): void {
  if (membership.self().tags[tagNames.balancesBySize] !== undefined) return;
  try {
    membership.setTag(tagNames.balancesBySize, '1');
  } catch (error) {
    context.logger.log('warn', 'shards are balanced by count: the metadata leaves no room for a gossip tag', {
      error: describeError(error),
    });
  }
}

export function openPlacement(options: Omit<PlannerOptions, 'replaceAfterMs'>): Placement {
  const { context, logs, messenger, replicas, reports } = options;
  const { placement } = context;
  if (placement?.balanceBy === 'size') announceBalancingBySize(options);
  const planner =
    placement && logs.size > 0 ? new Planner({ ...options, replaceAfterMs: placement.replaceAfterMs }) : null;
  return {
    status: async (call) => {
      if (reports.placement === null) return [];
      const { mainLog } = replicas;
      const leaderId = mainLog === null ? await replicas.dataLocator.findLeader() : mainLog.status().leaderId;
      if (leaderId === null) return [];
      const reply = await tryControl(messenger, leaderId, controlMessages.plannedMoves, undefined, {
        ...call,
        failFast: true,
      });
      return reply.type === 'response' ? reply.value : [];
    },
    stop: () => planner?.stop(),
  };
}
