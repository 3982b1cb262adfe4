/** Asks other nodes where their replicas of a shard stand, and which entry they are held before. */
import { controlMessages } from '../../network/messaging/control-messages.ts';
import type { EntryReport } from '../../network/messaging/hold-schemas.ts';
import { tryControl } from '../../network/messaging/peer-support.ts';
import type { MessengerComponent } from '../../network/messaging/ports.ts';

export interface HeldEntry {
  readonly nodeId: string;
  readonly index: number;
}

const call = { timeoutMs: 3000, failFast: true };

type Messenger = Pick<MessengerComponent, 'request'>;
interface Shard {
  readonly group: number;
  readonly log: string;
}

export async function heldEntries(
  messenger: Messenger,
  nodes: readonly string[],
  shard: Shard,
): Promise<readonly HeldEntry[]> {
  const reports = await entryReports(messenger, nodes, shard, 0);
  return reports.flatMap(({ held, nodeId }) => (held === null ? [] : { nodeId, index: held }));
}

/** A node that does not respond is omitted. */
export async function entryReports(
  messenger: Messenger,
  nodes: readonly string[],
  shard: Shard,
  index: number,
): Promise<readonly (EntryReport & { readonly nodeId: string })[]> {
  const request = { ...shard, step: 'inspect', index } as const;
  const found = nodes.map(async (nodeId) => {
    const reply = await tryControl(messenger, nodeId, controlMessages.entryStep, request, call);
    return reply.type === 'response' && 'value' in reply.value ? [{ ...reply.value.value, nodeId }] : [];
  });
  return (await Promise.all(found)).flat();
}
