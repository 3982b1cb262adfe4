/**
 * Answers messages of the kinds for which the application has no handler of its own.
 *
 * - `HeartBeat`: passes the load in it to the balancer, under the name in the sender's certificate. The answer has this node's own load.
 * - `MetadataSync`: the answer is this node's current metadata, vouched for by its certificate and not only by gossip.
 * - `ReplicationLog`: the answer has the next applied commands, see `changes/change-source.ts`.
 */
import type { Clock } from '@cluster/core';
import { ChangeSource } from './changes/change-source.ts';
import type { LogComponent } from './replication/ports.ts';
import type { MetadataComponent } from './membership/ports.ts';
import type { Dispatcher } from './messaging/dispatcher.ts';
import type { Services } from './services.ts';

export interface BuiltInMessagesOptions {
  readonly nodeId: string;
  readonly clock: Clock;
  readonly metadata: MetadataComponent;
  /** Called for each message, because the services change with the log of this node. */
  readonly services: () => Services;
  readonly logOf: (group: number) => LogComponent | null;
}

export function handleBuiltInMessages(
  dispatcher: Dispatcher,
  { nodeId, clock, metadata, services, logOf }: BuiltInMessagesOptions,
): void {
  dispatcher.setBuiltIn('HeartBeat', ({ load }, from) => {
    const { components, load: meter } = services();
    if (load !== null && from !== nodeId) components.balancer.report?.(from, load);
    const { term = 0, commitIndex = 0 } = components.log?.status() ?? {};
    return { kind: 'HeartBeat', nodeId, term, commitIndex, load: meter.report() };
  });

  let version = 0;
  metadata.onChange((change) => {
    if (change.nodeId === nodeId) version++;
  });
  dispatcher.setBuiltIn('MetadataSync', () => ({
    kind: 'MetadataSync',
    nodeId,
    version,
    entries: Object.fromEntries(metadata.entries(nodeId)),
  }));

  const changes = new ChangeSource(clock, logOf);
  dispatcher.setBuiltIn('ReplicationLog', (question, _from, { signal }) => changes.answer(question, signal));
}
