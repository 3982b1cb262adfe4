/** Shows the progress of a drain while `cluster remove` waits, which takes as long as the node's shards are large. */
import type { ClusterStatus } from '@cluster/manager';
import { drainLine, moveLines } from './shard-text.ts';

export interface Removal {
  readonly request: () => Promise<unknown>;
  readonly status: () => Promise<ClusterStatus>;
  /** Whether to repeat the request after its timeout, while the drain makes progress. */
  readonly mayRenew: boolean;
  readonly say: (text: string) => void;
}

const pollMs = 2000;
/** Preparing and installing a snapshot report no bytes, so the progress may stay the same for this many timeouts. */
const unchangedMax = 10;

export async function removeWithProgress(
  id: string,
  { mayRenew, request, say, status }: Removal,
): Promise<void> {
  let shown: readonly string[] = [];
  let [unchanged, isOver] = [0, false];
  /** @returns whether the node is draining; null if the cluster has no placed shards. */
  const show = async (): Promise<boolean | null> => {
    const { drains, shards = [] } = await status();
    const drain = drains?.find(({ nodeId }) => nodeId === id);
    if (drain === undefined || isOver) return drains === undefined ? null : false;
    const lines = [
      drainLine(drain),
      ...moveLines(shards.filter(({ group }) => drain.groups.includes(group))),
    ];
    const news = lines.filter((one) => !shown.includes(one));
    shown = lines;
    if (news.length === 0) return true;
    unchanged = 0;
    say(news.join(''));
    return true;
  };
  const poll = async (): Promise<void> => {
    // The request reports a node that has stopped responding.
    if ((await show().catch(() => false)) !== null && !isOver) timer = setTimeout(() => void poll(), pollMs);
  };
  let timer = setTimeout(() => void poll(), pollMs);
  try {
    for (;;) {
      try {
        await request();
        return;
      } catch (error) {
        const mayWait =
          mayRenew && (error as { readonly code?: string }).code === 'MANAGER_CHANGE_UNFINISHED';
        if (!mayWait || (await show().catch(() => false)) !== true || ++unchanged > unchangedMax) throw error;
      }
    }
  } finally {
    isOver = true;
    clearTimeout(timer);
  }
}
