/** One node with many Raft groups, which share a write-ahead log and a transport. */
import type { Address } from '@cluster/core';
import { systemClock } from '@cluster/core/node';
import { serveParent } from '@cluster/programs/child';
import { groupChannels, type Raft } from '@cluster/raft';
import { channelOver, openGroupStore } from '@cluster/raft/node';
import type { Transport } from '@cluster/transport';
import { startTransport } from '@cluster/transport/node';
import { settledBytes } from '../process/memory.ts';
import type { JoinOptions, ListenOptions } from './server-program.ts';

export interface GroupsJoin extends Omit<JoinOptions, 'settings'> {
  readonly groups: number;
  readonly settings: object;
}

const nodeId = process.argv[2] ?? '';
const stateMachine = { apply: () => undefined, snapshot: () => new Uint8Array(0), restore: () => undefined };
let addresses: Readonly<Record<string, Address>> = {};
let transport: Transport;
let replicas: readonly Raft[] = [];

serveParent({
  listen: async ({ place: { clusterName, tls }, bind }: ListenOptions): Promise<Address> => {
    const directory = { lookup: (peer: string) => addresses[peer] };
    transport = await startTransport({ nodeId, clusterName, tls, bind }, { directory });
    return transport.local;
  },
  connect: async (all: JoinOptions['addresses']): Promise<void> => {
    addresses = all;
    for (const peer of Object.keys(all)) if (peer > nodeId) await transport.ping(peer);
  },
  join: async ({ addresses: all, dataDir, groups, settings }: GroupsJoin): Promise<void> => {
    const store = await openGroupStore({ nodeId, dataDir });
    const channelOf = groupChannels(channelOver(transport), { clock: systemClock });
    const voters = Object.keys(all);
    replicas = await Promise.all(
      Array.from({ length: groups }, (_, groupId) =>
        store.start({ ...settings, nodeId, groupId, voters }, { channel: channelOf(groupId), stateMachine }),
      ),
    );
  },
  /** The number of groups that this node leads, and in which it has committed its whole log. */
  led: (): number =>
    replicas
      .map((raft) => raft.status())
      .filter(({ role, commitIndex, lastIndex }) => role === 'leader' && commitIndex === lastIndex).length,
  terms: (): number => replicas.reduce((sum, raft) => sum + raft.status().term, 0),
  settledBytes,
});
