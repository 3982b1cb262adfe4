/** Converts members into the form of the public API. */
import { formatAddress } from '@cluster/core';
import type { MemberView } from './ports.ts';
import type { NodeInfo, NodeState } from '../../base/types.ts';

/** Tags with a meaning for the manager; all others are metadata of the application. */
export const tagNames = {
  transport: 'ta',
  datacenter: 'dc',
  rack: 'rack',
  capacity: 'cap',
  version: 'v',
  boot: 'boot',
  log: '~log',
  expectedVoters: '~voters',
  unready: '~unready',
  leaving: '~leaving',
  storage: '~st',
  shortage: '~disk',
  lowSpace: '~low',
  balancesBySize: '~size',
} as const;

const own: ReadonlySet<string> = new Set([
  tagNames.transport,
  tagNames.datacenter,
  tagNames.rack,
  tagNames.capacity,
  tagNames.log,
  tagNames.expectedVoters,
  tagNames.unready,
  tagNames.leaving,
  tagNames.storage,
  tagNames.shortage,
  tagNames.lowSpace,
  tagNames.balancesBySize,
]);

export function toNodeInfo(member: MemberView, state: NodeState, wallNowMs: number): NodeInfo {
  const { tags } = member;
  return {
    id: member.id,
    addr: formatAddress(member.address),
    transportAddr: tags[tagNames.transport] ?? null,
    state,
    incarnation: member.incarnation,
    metadata: Object.fromEntries(Object.entries(tags).filter(([name]) => !own.has(name))),
    lastSeen: Math.round(wallNowMs - member.silentMs),
    datacenter: tags[tagNames.datacenter] ?? '',
    rack: tags[tagNames.rack] ?? '',
    capacity: capacityOf(tags),
  };
}

/** Gossip may carry any text. An invalid or absurd number counts as 1. */
export function capacityOf(tags: Readonly<Record<string, string>>): number {
  const value = Number(tags[tagNames.capacity] ?? '1');
  return value >= 0.01 && value <= 1000 ? value : 1;
}

/** The IDs of the live members that announce that they are not ready. */
export const unreadyAmong = (members: readonly MemberView[]): string[] =>
  members
    .filter(
      ({ state, tags }) => (state === 'Alive' || state === 'Suspect') && tags[tagNames.unready] !== undefined,
    )
    .map(({ id }) => id);

/** Whether a member is a manager. Members without a transport address are other software in the same gossip pool. */
export const isManager = ({ tags }: MemberView): boolean => tags[tagNames.transport] !== undefined;
