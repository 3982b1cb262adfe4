/** What the commands print about shards. */
import type { ShardHost, ShardStatus } from '@cluster/manager';
import { line } from './safe-output.ts';
import { table } from './table.ts';

const namedMax = 5;

const sizeText = (bytes: number): string => `${(bytes / 1e6).toFixed(1)} MB`;

const hostText = ({ id, state }: ShardHost): string =>
  state === 'voting' ? id : `${id} (${state === 'catchingUp' ? 'catching up' : state})`;

export const shardTable = (shards: readonly ShardStatus[]): string =>
  table(
    ['shard', 'group', 'leader', 'size', 'margin', 'hosts'],
    shards.map(({ name, group, leaderId, sizeBytes, failureMargin, hosts }) => [
      name,
      String(group),
      leaderId ?? 'NONE',
      sizeBytes === null ? '?' : sizeText(sizeBytes),
      String(failureMargin),
      hosts.map(hostText).join(', '),
    ]),
  );

/** At most three lines, however many shards there are. */
export function shardSummary(shards: readonly ShardStatus[]): string {
  if (shards.length === 0) return '';
  const sizes = shards.flatMap(({ sizeBytes }) => sizeBytes ?? []);
  const leaders = shards.flatMap(({ leaderId }) => leaderId ?? []).toSorted();
  const counts = [...new Set(leaders)].map(
    (id) => `${id} leads ${leaders.filter((one) => one === id).length}`,
  );
  const size = sizes.length === shards.length ? `, ${sizeText(sizes.reduce((a, b) => a + b))}` : '';
  const degraded = shards.filter(({ hosts }) =>
    hosts.some(({ state }) => state !== 'voting' && state !== 'learner'),
  );
  return [
    line`${countText(shards)}${size}${counts.length > 0 ? `: ${counts.join(', ')}` : ''}`,
    problemText(
      shards.filter(({ leaderId }) => leaderId === null),
      'without a leader',
    ),
    problemText(degraded, 'with an unavailable replica'),
  ].join('');
}

const countText = ({ length }: readonly unknown[]): string => (length === 1 ? '1 shard' : `${length} shards`);

function problemText(shards: readonly ShardStatus[], problem: string): string {
  if (shards.length === 0) return '';
  const names = shards.slice(0, namedMax).map(({ name }) => name);
  const more = shards.length > namedMax ? ` and ${shards.length - namedMax} more` : '';
  return line`${countText(shards)} ${problem}: ${names.join(', ')}${more}. For details: cluster shards`;
}

type Logs = readonly { readonly groupId: number }[];

const shardsAmong = (logs: Logs): Logs => logs.filter(({ groupId }) => groupId >= 3);

/** For an export of the main database from a backup with these Raft logs. */
export function omittedShardsWarning(logs: Logs): string {
  const shards = shardsAmong(logs);
  return shards.length === 0
    ? ''
    : line`Warning: exporting only the main database, without ${countText(shards)}. Select a database with --shard.`;
}

/** For a restored or recovered data directory with these Raft logs. */
export function shardsAdvice(logs: Logs): string {
  const shards = shardsAmong(logs);
  return shards.length === 0
    ? ''
    : line`It has ${countText(shards)}: start every node with the same --shards, or \`shards\` setting, as before.`;
}
