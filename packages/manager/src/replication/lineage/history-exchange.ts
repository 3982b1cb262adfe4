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

/** 0.9 rejects a `replicaHistory` above 64 KiB, and an epoch takes up to 127 bytes. */
const epochsMax = 500;

const mayBeShortened = (history: ReplicaHistory | null): boolean =>
  history !== null && history.lineage.epochs.length >= epochsMax;

/** A suffix of the epochs proves less than all of them, and nothing false. */
function shortened(history: ReplicaHistory | null): ReplicaHistory | null {
  if (history === null || history.lineage.epochs.length <= epochsMax) return history;
  const { lineage } = history;
  return { ...history, lineage: { ...lineage, epochs: lineage.epochs.slice(-epochsMax), isPruned: true } };
}

/** Never rejects. */
export async function exchangeHistories(
  messenger: Pick<MessengerComponent, 'request'>,
  to: string,
  { group, history }: HistoryRequest,
  call: SendOptions,
): Promise<Reply<ReplicaHistory | null>> {
  const request = { group, history: shortened(history) };
  const reply = await tryControl(messenger, to, controlMessages.replicaHistory, request, call);
  if (reply.type !== 'response' || !(mayBeShortened(history) || mayBeShortened(reply.value))) return reply;
  const whole = await tryControl(messenger, to, controlMessages.longReplicaHistory, { group, history }, call);
  // 0.9 has sent all its epochs in the first response.
  return whole.type === 'unsupported' ? reply : whole;
}

/** @param respond returns the history of this node's replica. */
export function serveHistories(
  messenger: Pick<MessengerComponent, 'handle'>,
  respond: (request: HistoryRequest, from: string) => ReplicaHistory | null,
): void {
  handleControl(messenger, controlMessages.replicaHistory, (request, { from }) =>
    shortened(respond(request, from)),
  );
  handleControl(messenger, controlMessages.longReplicaHistory, (request, { from }) => respond(request, from));
}
