/** Tells an operator which limit of open files was reached, and what the node needs. The sizing guide has the same figures. */
// oxlint-disable-next-line no-restricted-imports -- only the text of an error depends on it, and no simulation lacks descriptors
import { describeOpenFilesLimit } from '@cluster/core/node/support';
import { shortageCodeIn } from './descriptor-shortage.ts';

/** File descriptors of a node with its main database and all its threads, and of each replica of a shard. */
const descriptors = { idle: { node: 100, shard: 12 }, busy: { node: 512, shard: 24 } };

/**
 * @param failure as text.
 * @param shardCount of the cluster; undefined if it is unknown.
 * @returns a clause, or null if the failure has another cause.
 */
export function describeShortage(failure: string, shardCount?: number): string | null {
  const code = shortageCodeIn(failure);
  if (code === null) return null;
  const limit = `${describeOpenFilesLimit(code)} (${code})`;
  if (shardCount === undefined) return limit;
  const [idle, busy] = Object.values(descriptors).map(({ node, shard }) => node + shard * shardCount);
  const node = shardCount === 0 ? 'A node' : `A node that stores all ${shardCount} shards`;
  return `${limit}. ${node} needs about ${idle} file descriptors when idle and ${busy} under load, plus one per connection`;
}
