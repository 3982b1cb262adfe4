/**
 * Service discovery over member tags, for packages that this one does not import. Each member publishes the address of a service in a tag:
 * a port on its gossip host, `host:port`, or a URL.
 */
import { type Address, formatAddress } from '@cluster/core';
import { toAddress } from '@cluster/core/support';
import { calls } from './arguments.ts';
import type { Member } from './member.ts';
import type { Swim } from './swim.ts';

/** What {@link syncEndpoints} updates: a balancer or a health monitor. */
export interface EndpointList {
  setEndpoints(endpoints: readonly string[]): unknown;
}

/** Which endpoints {@link syncEndpoints} lists. */
export interface SyncEndpointsOptions {
  /** Lists the names of the members instead of the tag's values, as a transport with {@link memberDirectory} needs. Default: false. */
  readonly names?: boolean | undefined;
  /** Leaves out this member. A transport cannot call itself. Default: false. */
  readonly excludeSelf?: boolean | undefined;
}

/** The shape of the transport's `directory`. */
export interface MemberDirectory {
  lookup(nodeId: string): Address | undefined;
}

function endpointOf({ address, tags }: Member, tag: string): string | undefined {
  const value = Object.hasOwn(tags, tag) ? tags[tag] : undefined;
  if (value === undefined || value === '') return undefined;
  return /^\d+$/.test(value) ? formatAddress({ host: address.host, port: Number(value) }) : value;
}

/**
 * A directory for `startTransport(options, { directory })`. It resolves a member's name to the port or `host:port` in its tag. A dead
 * member keeps its address until it is reaped, because gossip may be wrong about it.
 * @throws ClusterError `SWIM_ARGUMENT_INVALID`
 */
export function memberDirectory(swim: Pick<Swim, 'members'>, tag: string): MemberDirectory {
  calls.check('memberDirectory', { swim, tag });
  return {
    lookup(nodeId) {
      const member = swim.members().find(({ name }) => name === nodeId);
      const address = toAddress<undefined>(member && endpointOf(member, tag));
      return typeof address === 'object' && address.port > 0 && address.port < 65_536 ? address : undefined;
    },
  };
}

/**
 * Sets the endpoints of a balancer or health monitor to the tag's values, now and after each change. It includes this member and suspects,
 * but no member that is dead, has left or lacks the tag. A bare port becomes `host:port`. The options list names instead, or leave out this
 * member.
 * @returns a function that stops the updates.
 * @throws ClusterError `SWIM_ARGUMENT_INVALID`, or the error of the first update. Later errors are logged.
 */
export function syncEndpoints(
  swim: Pick<Swim, 'members' | 'onEvent' | 'self'>,
  tag: string,
  target: EndpointList,
  options: SyncEndpointsOptions = {},
): () => void {
  calls.check('syncEndpoints', { swim, tag, target }, options);
  const excluded = options.excludeSelf === true ? swim.self.name : undefined;
  const listed = (member: Member): string | readonly [] => {
    const endpoint = endpointOf(member, tag);
    if (endpoint === undefined || member.name === excluded) return [];
    return options.names === true ? member.name : endpoint;
  };
  let last: string | undefined;
  const update = (): void => {
    const live = swim.members().filter(({ state }) => state === 'Alive' || state === 'Suspect');
    const endpoints = [...new Set(live.flatMap(listed))].toSorted();
    const current = JSON.stringify(endpoints);
    if (current !== last) target.setEndpoints(endpoints);
    last = current;
  };
  update();
  return swim.onEvent(({ member }) => {
    if (member !== null) update();
  });
}
