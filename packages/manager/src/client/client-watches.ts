/** Chooses the nodes for a client's watches. Any node accepts one, and forwards it if it has no replica. */
import type { Clock } from '@cluster/core';
import { remotePages, type RemotePagesOptions } from '../data/watch/remote-pages.ts';
import { Watches } from '../data/watch/watches.ts';
import type { ClientReads, ClientRouting } from './client-reads.ts';

interface Parts extends Pick<RemotePagesOptions, 'attemptTimeoutMs' | 'messenger'> {
  readonly queryTimeoutMs: number;
  readonly routing?: Pick<ClientRouting, 'logger'>;
}

/** @param hostsOf those of a placed shard, if they are known. */
export function clientWatches(
  { attemptTimeoutMs, messenger, queryTimeoutMs, routing }: Parts,
  clock: Clock,
  { balancer, view }: Pick<ClientReads, 'balancer' | 'view'>,
  hostsOf: (group: number) => readonly string[] | null,
): Watches {
  const onUnreachable = (nodeId: string): void => view.unreachable(nodeId);
  return new Watches({
    nodeId: 'client',
    clock,
    logger: routing?.logger,
    queryTimeoutMs,
    defaultGroup: null,
    sources: (group) => {
      view.refresh();
      const candidates = (group ? hostsOf(group) : null) ?? view.candidates();
      // The balancer spreads the clients, and prefers their datacenter. The time of a long poll tells it nothing.
      const route = balancer.pick({ candidates });
      route?.done({ ok: null });
      return [...new Set([...(route ? [route.nodeId] : []), ...candidates, ...view.inOrder()])];
    },
    request: remotePages({ clock, messenger, attemptTimeoutMs, onUnreachable }),
  });
}
