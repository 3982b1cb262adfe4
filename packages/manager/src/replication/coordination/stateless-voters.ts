/**
 * Suspends this node's lease, and with it its locks, when voters without a data directory may have restarted together.
 *
 * Such voters bootstrap an empty control store, which grants every lock again. They cannot tell this from a first bootstrap, so they
 * do not wait for old leases. A holder can tell: its connections close before the new processes start. A partitioned or paused holder
 * notices nothing, and only fencing tokens protect against it.
 */
import type { Clock, Logger } from '@cluster/core';
import type { Coordination } from '@cluster/leases';
import type { MembershipPort, MemberView } from '../../network/membership/ports.ts';
import type { MessengerComponent } from '../../network/messaging/ports.ts';

export interface StatelessVotersOptions {
  readonly nodeId: string;
  readonly clock: Clock;
  readonly logger: Logger;
  readonly lease: Coordination['lease'];
  readonly membership: Pick<MembershipPort, 'member' | 'members' | 'onEvent'>;
  readonly messenger: Pick<MessengerComponent, 'isConnected' | 'onPeer' | 'ping'>;
  /** What a member announces about its Raft log; null if it is not a voter. */
  readonly voterOf: (member: MemberView) => { readonly isStored: boolean } | null;
}

const isUp = ({ state }: MemberView): boolean => state === 'Alive' || state === 'Suspect';

export function watchStatelessVoters(options: StatelessVotersOptions): void {
  const { clock, lease, logger, membership, messenger, nodeId, voterOf } = options;
  /** The stateless voters whose connection has closed since the lease was last renewed. Gossip may no longer show them as voters. */
  const closedAtMs = new Map<string, number>();
  const isStateless = (member: MemberView): boolean =>
    member.id !== nodeId && voterOf(member)?.isStored === false;

  /** Only an open connection can report a restart, and the transport closes idle ones. */
  const connect = (member: MemberView | null): void => {
    if (lease.id !== null && member !== null && isUp(member) && isStateless(member))
      messenger.ping(member.id, {}).catch(() => undefined);
  };

  const mayHaveLostStore = (): boolean => {
    for (const [id, atMs] of closedAtMs) if (atMs < lease.renewedAtMs) closedAtMs.delete(id);
    const others = membership
      .members()
      .filter((member) => isUp(member) && voterOf(member) !== null && !closedAtMs.has(member.id));
    const othersDown = others.filter(
      (member) => isStateless(member) && !messenger.isConnected(member.id),
    ).length;
    const down = othersDown + [...closedAtMs.keys()].filter((id) => !messenger.isConnected(id)).length;
    // The first voters may be back, empty, before the last one stops.
    return 2 * down > closedAtMs.size + others.length || othersDown === others.length;
  };

  lease.onChange(({ type }) => {
    if (type === 'held') for (const member of membership.members()) connect(member);
  });
  membership.onEvent(({ member }) => connect(member));
  messenger.onPeer(({ up, peer, reason }) => {
    if (up || lease.id === null) return;
    const member = membership.member(peer);
    if (member === undefined || !isStateless(member)) return;
    if (reason === 'TRANSPORT_CONNECTION_IDLE') return connect(member);
    closedAtMs.set(peer, clock.nowMs());
    if (!mayHaveLostStore()) return;
    if (lease.isHeld())
      logger.log('warn', 'lost a majority of the stateless voters: suspending the node lease and its locks');
    lease.suspend();
  });
}
