import type { Clock, MetricsRegistry } from '@cluster/core';
import type { Member, Swim } from '@cluster/swim';
import type { MembershipChange, MembershipPort, MemberView, MetadataView } from './ports.ts';
import { pump } from '../../base/forward-events.ts';

const isRunning = ({ state }: Pick<MemberView, 'state'>): boolean => state === 'Alive' || state === 'Suspect';

export function membershipComponent(
  swim: Swim,
  clock: Clock,
  registry: MetricsRegistry,
  scope: Readonly<Record<string, string>>,
  onError: (error: unknown) => void,
): MembershipPort {
  const listeners: ((change: MembershipChange) => void)[] = [];
  const { name: ownName } = swim.self;
  let hidden: ReadonlySet<string> = new Set();
  const listed = (): readonly Member[] =>
    hidden.size === 0 ? swim.members() : swim.members().filter(({ name }) => !hidden.has(name));
  /** The members that the listeners know, and the last state that they were told. */
  const reported = new Map<string, MemberView['state']>();
  const addRunning = (): void => {
    for (const member of listed()) if (isRunning(member)) reported.set(member.name, member.state);
  };
  addRunning();
  const publish = (change: MembershipChange): void => {
    const { type, member } = change;
    if (member === null) addRunning();
    else if (type !== 'Reaped') reported.set(member.id, member.state);
    else {
      // Applications drop a member on `Left` or `Dead`, so the event of its final state precedes `Reaped`.
      const final = member.state === 'Dead' ? 'Dead' : 'Left';
      if (reported.has(member.id) && reported.get(member.id) !== final) publish({ type: final, member });
      reported.delete(member.id);
    }
    for (const listener of listeners) listener(change);
  };
  const view = (member: Member): MemberView => ({
    id: member.name,
    address: member.address,
    state: member.state,
    incarnation: member.incarnation,
    tags: member.tags,
    silentMs: member.name === ownName ? 0 : Math.max(0, clock.nowMs() - member.lastSeenMs),
  });
  pump(
    swim.events(),
    (event) => {
      // Name conflicts, user events and partitions do not change a member.
      if (event.type === 'Conflict' || (event.type !== 'Overflow' && event.member === null)) return;
      if (event.type === 'Overflow') publish({ type: 'Overflow', member: null });
      // A member may be reaped just before it is hidden, while this event is queued.
      else if (!hidden.has(event.member.name) || (event.type === 'Reaped' && reported.has(event.member.name)))
        publish({ type: event.type, member: view(event.member) });
    },
    onError,
  );
  const { metadata } = swim;
  const text = (value: Uint8Array): string => new TextDecoder().decode(value);
  const metadataListeners: ((change: MetadataView) => void)[] = [];
  pump(
    metadata.events(),
    (change) => {
      // After an overflow, a listener reads `entries` again. The stream of events has an overflow of its own.
      if (change.member === null) return;
      const { member: id, key, value } = change;
      for (const listener of metadataListeners)
        listener({ nodeId: id, key, value: value === undefined ? null : text(value) });
    },
    onError,
  );
  return {
    metadata: {
      set: (key, value) => metadata.set(key, value),
      delete: (key) => metadata.delete(key),
      get: (key, id) => metadata.getText(key, id),
      entries: (id) => new Map(Array.from(metadata.entries(id), ([key, value]) => [key, text(value)])),
      onChange: (listener) => void metadataListeners.push(listener),
    },
    address: swim.self.address,
    self: () => view(swim.self),
    members: () => listed().map(view),
    member: (id) => {
      const member = hidden.has(id) ? undefined : swim.member(id);
      return member && view(member);
    },
    join: (seeds, signal) => swim.join(seeds, { signal }),
    vouch: (id, address) => swim.vouch(id, address),
    probeNext: (id) => swim.probeNext(id),
    forget: (id, options) => swim.forget(id, options),
    hide: (ids) => {
      const before = hidden;
      hidden = new Set(ids);
      for (const id of new Set([...before, ...hidden])) {
        const member = before.has(id) === hidden.has(id) ? undefined : swim.member(id);
        if (member === undefined) continue;
        if (hidden.has(id)) publish({ type: 'Reaped', member: { ...view(member), state: 'Left' } });
        else {
          if (isRunning(member)) publish({ type: 'Joined', member: view(member) });
          if (member.state !== 'Alive') publish({ type: member.state, member: view(member) });
        }
      }
    },
    setTag: (name, value) => {
      const tags = { ...swim.self.tags };
      if (value === null) delete tags[name];
      else tags[name] = value;
      swim.setTags(tags);
    },
    onKnownElsewhere: (listener) => void swim.onKnownElsewhere(listener),
    onEvent: (listener) => void listeners.push(listener),
    ping: (id, options) => swim.ping(id, options),
    heardMsAgo: (id) => swim.heardMsAgo(id),
    leave: () => swim.leave(),
    stop: () => swim.stop(),
    metrics: () => {
      const members = listed();
      const count = (state: Member['state']): number =>
        members.filter((member) => member.state === state).length;
      const value = (name: string): number => registry.value(name, scope);
      return {
        members_alive: count('Alive'),
        members_suspect: count('Suspect'),
        members_dead: count('Dead'),
        members_left: count('Left'),
        ping_count: value('ping_count'),
        ack_count: value('ack_count'),
        ping_failures: value('ping_failures'),
        failed_ping_count: value('failed_ping_count'),
        ping_duration_ms: value('ping_duration_ms'),
        suspicion_count: value('suspicion_count'),
        suspect_count: value('suspect_count'),
        topology_changes: value('topology_changes'),
        partition_detections: registry.value('partition_detections'),
        gossip_messages_sent: value('messages_sent'),
        gossip_messages_received: value('messages_received'),
        gossip_bytes_sent: value('gossip_bytes_sent'),
        gossip_bytes_received: value('gossip_bytes_received'),
        gossip_packet_bytes: value('gossip_packet_bytes'),
        push_pull_bytes: value('push_pull_bytes'),
        quorum_held: registry.value('quorum_held'),
        roster_epoch: registry.value('roster_epoch'),
        roster_members: registry.value('roster_members'),
        roster_missing: registry.value('roster_missing'),
        local_health_score: value('local_health_score'),
        broadcast_queue_depth: ['claim', 'intent', 'query', 'event'].reduce(
          (sum, queue) => sum + registry.value('broadcast_queue_depth', { ...scope, queue }),
          0,
        ),
      };
    },
  };
}
