/**
 * The option `skipEntry` of a recovery. The new generation's log has an empty command in place of the entry, and its first replica
 * applies that as an error. Every other replica starts from that one, so they cannot diverge.
 *
 * A replica that has applied the entry may have acknowledged it, and later writes. The shard is then recovered from that one, and
 * nothing is skipped. So that this cannot happen after the choice, all replicas are durably held before the entry first.
 */
import { throwIfAborted } from '@cluster/core/support';
import { managerError } from '../../base/errors.ts';
import { controlMessages } from '../../network/messaging/control-messages.ts';
import type { EntryReport } from '../../network/messaging/hold-schemas.ts';
import { tryControl } from '../../network/messaging/peer-support.ts';
import type { MessengerComponent } from '../../network/messaging/ports.ts';
import { entryReports, heldEntries } from '../../replication/containment/held-entries.ts';
import {
  isMajority,
  refusal,
  type ShardRecoveryPlan,
  type ShardSurvivor,
  type SurvivorReports,
  survivorsIn,
} from './recovery-plan.ts';

type Skip = NonNullable<ShardRecoveryPlan['skip']>;
type Messenger = Pick<MessengerComponent, 'request'>;
type Shard = Pick<ShardRecoveryPlan, 'group' | 'log'>;
type States = ReadonlyMap<string, EntryReport>;

const responseMs = 10_000;

/** It has applied the entry, and is held before no other. */
const hasPassed = (report: EntryReport | undefined): boolean =>
  report?.state === 'applied' && report.held === null;

/** The nodes that have a replica of this generation, also one that is set aside. */
export const hostsAmong = (survivors: readonly ShardSurvivor[], log: string): readonly string[] =>
  [...new Set(survivors.flatMap((one) => (one.log === log ? one.nodeId : [])))].toSorted();

export function skipOf(index: number, states: States): Skip {
  const nodesIn = (wanted: EntryReport['state']): string[] =>
    [...states].flatMap(([id, { state }]) => (state === wanted ? id : []));
  return { index, appliedOn: nodesIn('applied'), runningOn: nodesIn('applying') };
}

/** The survivors that a skip may continue from. */
export const sourcesFor = <T extends ShardSurvivor>(
  skip: Skip,
  log: string,
  all: readonly T[],
): readonly T[] =>
  all.filter(
    ({ lastIndex, log: own, nodeId }) =>
      own === log &&
      lastIndex >= skip.index &&
      (skip.appliedOn.length === 0 || skip.appliedOn.includes(nodeId)),
  );

/** @throws ClusterError `MANAGER_RECOVERY_REFUSED` */
export async function planSkip(
  messenger: Messenger,
  { group, log }: Shard,
  index: number,
  reports: SurvivorReports,
  signal: AbortSignal | undefined,
): Promise<Skip> {
  const survivors = survivorsIn(reports, log);
  const inspect = async (id: string, entry: number): Promise<readonly [string, EntryReport]> => {
    const request = { step: 'inspect', group, log, index: entry } as const;
    const call = { timeoutMs: responseMs, signal };
    const reply = await tryControl(messenger, id, controlMessages.entryStep, request, call);
    throwIfAborted(signal);
    if (reply.type === 'response' && 'value' in reply.value) return [id, reply.value.value];
    throw refusal(
      group,
      `${id} has not reported whether it has applied entry ${entry}`,
      'Retry, or stop that node.',
    );
  };
  const statesAt = async (entry: number): Promise<States> =>
    new Map(await Promise.all(hostsAmong(survivors, log).map((id) => inspect(id, entry))));
  const states = await statesAt(index);
  const skip = skipOf(index, states);
  const running = survivors.filter((one) => one.log === log && one.directory === null);
  const all = [...states.values()];
  const other = all.find(({ held }) => held !== null && held !== index)?.held;
  const serves = (id: string): boolean =>
    hasPassed(states.get(id)) && running.some((one) => one.nodeId === id);
  if (isMajority(running[0]?.voters ?? [], serves))
    throw refusal(
      group,
      `a majority has applied entry ${index}`,
      'It needs no recovery. If a replica is held before the entry, retry it with `retryShard()` (`--retry`) on its node. If it is then held again, a second retry repairs it from a snapshot.',
    );
  if (states.size === 0)
    throw refusal(
      group,
      `no reachable replica is stopped at entry ${index}, because none is of the current generation`,
      'Start a node that has one. If none is left, recover the shard without `skipEntry` (`--skip-entry`) first.',
    );
  if (all.every(({ state }) => state === 'applied' || state === 'pending' || state === 'unknown'))
    throw refusal(
      group,
      `no reachable replica is stopped at entry ${index}`,
      other == null
        ? 'Pass the entry that the log output names.'
        : `A replica is held before entry ${other}.`,
    );
  if (skip.appliedOn.length === 0) checkNoneMayHaveApplied(group, index, running, states);
  // The source could be the replica that stops at the later entry, and the next skip would not know that another one has applied it.
  for (const later of new Set(all.flatMap(({ held }) => (held !== null && held > index ? held : [])))) {
    const [nodeId] = skipOf(later, await statesAt(later)).appliedOn;
    if (nodeId !== undefined)
      throw refusal(
        group,
        `a replica is held before the later entry ${later}, which ${nodeId} has applied`,
        `Pass \`skipEntry\` (\`--skip-entry ${later}\`) to recover from that node.`,
      );
  }
  return skip;
}

/** A replica that has applied the entry may have acknowledged it. @throws ClusterError `MANAGER_RECOVERY_REFUSED` */
function checkNoneMayHaveApplied(
  group: number,
  index: number,
  running: readonly ShardSurvivor[],
  states: States,
): void {
  for (const { lastIndex, nodeId } of running) {
    const { held = null, state } = states.get(nodeId) ?? {};
    if (state === 'unknown' && lastIndex >= index)
      throw refusal(
        group,
        `the database of ${nodeId} has not opened, so it may have applied entry ${index}`,
        'Repair or stop that node.',
      );
    // The others have got past that entry, so kills have interrupted a replay, which includes acknowledged writes.
    if (held !== null && held < index)
      throw refusal(
        group,
        `${nodeId} is held before the earlier entry ${held}`,
        `Retry that replica with \`retryShard()\` (\`--retry\`) on its node. If it is then held again, pass \`skipEntry\` (\`--skip-entry ${held}\`).`,
      );
  }
}

/** Whether a majority is past the entry, so that its leader has a snapshot for a replica that is not. */
export async function majorityHasPassed(
  messenger: Messenger,
  shard: Shard,
  voters: readonly string[],
  index: number,
): Promise<boolean> {
  const reports = await entryReports(messenger, voters, shard, index);
  return isMajority(voters, (id) => hasPassed(reports.find(({ nodeId }) => nodeId === id)));
}

/** A survivor would take a held entry into the new generation. @throws ClusterError `MANAGER_RECOVERY_REFUSED` */
export async function checkNothingHeld(
  messenger: Messenger,
  shard: Shard,
  survivors: readonly ShardSurvivor[],
): Promise<void> {
  const [held] = await heldEntries(messenger, hostsAmong(survivors, shard.log), shard);
  if (held !== undefined)
    throw refusal(
      shard.group,
      `${held.nodeId} is held before entry ${held.index}`,
      `Pass \`skipEntry\` (\`--skip-entry ${held.index}\`), or retry the replica with \`retryShard()\` (\`--retry\`) on that node.`,
    );
}

/** Judges what the hosts have reported once they were held. @throws ClusterError `MANAGER_RECOVERY_UNFINISHED` */
export function checkHeld(planned: Skip, { appliedOn, index, runningOn }: Skip): void {
  if (planned.appliedOn.length === 0 && appliedOn.length > 0)
    throw managerError(
      'MANAGER_RECOVERY_UNFINISHED',
      `Entry ${index} has meanwhile been applied on ${appliedOn.join(', ')}. Review a new plan.`,
    );
  if (runningOn.length > 0)
    throw managerError(
      'MANAGER_RECOVERY_UNFINISHED',
      `The replicas are now held before entry ${index}, but it cannot be interrupted on ${runningOn.join(', ')}. Restart those nodes one at a time, and then repeat the recovery.`,
    );
}
