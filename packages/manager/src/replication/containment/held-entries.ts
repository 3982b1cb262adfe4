/** Asks other nodes which entry their replica of a shard is held before. */
import { controlMessages } from '../../network/messaging/control-messages.ts';
import { tryControl } from '../../network/messaging/peer-support.ts';
import type { MessengerComponent } from '../../network/messaging/ports.ts';

export interface HeldEntry {
  readonly nodeId: string;
  readonly index: number;
}

const call = { timeoutMs: 3000, failFast: true };

/** A node that does not respond, or runs a release before 0.9, is omitted. */
export async function heldEntries(
  messenger: Pick<MessengerComponent, 'request'>,
  nodes: readonly string[],
  shard: { readonly group: number; readonly log: string },
): Promise<readonly HeldEntry[]> {
  const request = { ...shard, step: 'inspect', index: 0 } as const;
  const found = nodes.map(async (nodeId) => {
    const reply = await tryControl(messenger, nodeId, controlMessages.entryStep, request, call);
    const index = reply.type === 'response' && 'value' in reply.value ? reply.value.value.held : null;
    return index === null ? [] : [{ nodeId, index }];
  });
  return (await Promise.all(found)).flat();
}
