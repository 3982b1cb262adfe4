/** The request with which two hosts exchange the histories of their replicas of a shard. */
import { handleControl } from '../../network/messaging/control.ts';
import { controlMessages } from '../../network/messaging/control-messages.ts';
import type { ReplicaHistory } from '../../network/messaging/lineage-schemas.ts';
import { type Reply, tryControl } from '../../network/messaging/peer-support.ts';
import type { MessengerComponent, SendOptions } from '../../network/messaging/ports.ts';

interface HistoryRequest {
  readonly group: number;
  /** Null: the replica is not open. */
  readonly history: ReplicaHistory | null;
}

/** 0.10 sends `shortReplicaHistory` first, and asks for the whole history if the response has this many epochs. More might not fit. */
const epochsMax = 500;

/** A suffix of the epochs proves less than all of them, and nothing false. */
function shortened(history: ReplicaHistory | null): ReplicaHistory | null {
  if (history === null || history.lineage.epochs.length <= epochsMax) return history;
  const { lineage } = history;
  return { ...history, lineage: { ...lineage, epochs: lineage.epochs.slice(-epochsMax), isPruned: true } };
}

/** Never rejects. */
export const exchangeHistories = (
  messenger: Pick<MessengerComponent, 'request'>,
  to: string,
  request: HistoryRequest,
  call: SendOptions,
): Promise<Reply<ReplicaHistory | null>> =>
  tryControl(messenger, to, controlMessages.replicaHistory, request, call);

/** @param respond returns the history of this node's replica. */
export function serveHistories(
  messenger: Pick<MessengerComponent, 'handle'>,
  respond: (request: HistoryRequest, from: string) => ReplicaHistory | null,
): void {
  handleControl(messenger, controlMessages.shortReplicaHistory, (request, { from }) =>
    shortened(respond(request, from)),
  );
  handleControl(messenger, controlMessages.replicaHistory, (request, { from }) => respond(request, from));
}
