/** Connects both ends of the address announcements to the transport. */
import type { Clock } from '@cluster/core';
import type { Transport } from '@cluster/transport';
import type { MembershipPort, MemberView } from './ports.ts';
import { AddressAnnouncer, AddressFollower } from './node-addresses.ts';
import { tagNames } from './node-info.ts';
import { controlTypeIds } from '../messaging/control-messages.ts';
import type { MemberDirectory } from './directory.ts';

/** At a node. @param select picks the members of this node's cluster from the live ones. */
export function announceAddresses(
  transport: Pick<Transport, 'handle' | 'onEvent' | 'post'>,
  membership: Pick<MembershipPort, 'members' | 'onEvent'>,
  clock: Clock,
  select: (alive: readonly MemberView[]) => readonly MemberView[],
): void {
  const addresses = (): ReadonlyMap<string, string> =>
    new Map(
      select(membership.members().filter(({ state }) => state === 'Alive'))
        .filter(({ tags }) => tags[tagNames.transport] !== undefined)
        .map(({ id, tags }) => [id, tags[tagNames.transport] ?? '']),
    );
  const announcer = new AddressAnnouncer({
    clock,
    addresses,
    post: (client, typeId, bytes) => void transport.post(client, typeId, bytes),
  });
  transport.handle(controlTypeIds.nodeAddresses, (_bytes, { from }) => announcer.answer(from), {
    roles: ['client'],
  });
  transport.onEvent(({ type, peer }) => {
    if (type === 'down') announcer.disconnected(peer);
  });
  membership.onEvent(() => announcer.membersChanged());
}

/**
 * At a client.
 * @param admit rejects unless that node belongs to the client's cluster. Another cluster's list would replace the client's own nodes.
 * @returns a function that stops it.
 */
export function followAddresses(
  transport: Transport,
  directory: MemberDirectory,
  clock: Clock,
  admit: (nodeId: string) => Promise<void>,
  rediscover?: () => Promise<void>,
): () => void {
  const follower = new AddressFollower({
    clock,
    ask: async (nodeId) => {
      await admit(nodeId);
      return transport.request(nodeId, controlTypeIds.nodeAddresses, new Uint8Array(0));
    },
    connect: (nodeId) => transport.ping(nodeId),
    nodes: () => directory.nodes,
    rediscover,
    learn: (addresses) => directory.learnAddresses(addresses),
  });
  transport.handle(
    controlTypeIds.nodeAddresses,
    (bytes, { from }) =>
      admit(from).then(
        () => follower.received(bytes),
        () => undefined,
      ),
    { roles: ['node'] },
  );
  transport.onEvent(({ type, peer }) => {
    if (type === 'up') follower.connected(peer);
    else follower.disconnected(peer);
  });
  return () => follower.stop();
}
