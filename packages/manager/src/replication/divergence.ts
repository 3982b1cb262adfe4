/** Wires the majority vote on diverged replicas (`divergence.machine.ts`) to the databases of a node. */
import type { Clock, Tracer } from '@cluster/core';
import { handleControl, requestControl } from '../messaging/control.ts';
import { controlMessages } from '../messaging/control-messages.ts';
import type { MessengerComponent } from '../messaging/ports.ts';
import { agreedMembers } from './committed-members.ts';
import { DivergenceVote } from './divergence-vote.ts';
import type { Replicas } from './replicas.ts';

const pollMs = 1000;
const call = { timeoutMs: 5000, failFast: true };

export interface DivergenceOptions {
  readonly nodeId: string;
  readonly clock: Clock;
  readonly tracer?: Tracer | undefined;
  readonly messenger: MessengerComponent;
  readonly replicas: Pick<Replicas, 'databases' | 'logOf'>;
  readonly onBug: (error: unknown) => void;
}

/** Starts a vote for each database that has checksums. A member of an older release fails the request, and so has no vote. */
export function startDivergenceVotes(options: DivergenceOptions): { stop(): void } {
  const { nodeId, clock, tracer, messenger, replicas, onBug } = options;
  const votes = new Map<number, DivergenceVote>();
  handleControl(messenger, controlMessages.checksum, (request) => ({
    checksum: votes.get(request.group)?.serve(request) ?? null,
  }));
  for (const { group, database } of replicas.databases) {
    if (database.checksums === undefined) continue;
    const vote = new DivergenceVote({
      nodeId,
      group,
      clock,
      tracer,
      pollMs,
      onBug,
      checksums: database.checksums,
      members: () => {
        const log = replicas.logOf(group);
        return log && agreedMembers(log);
      },
      request: (to, request, respond) =>
        void requestControl(messenger, to, controlMessages.checksum, { group, ...request }, call).then(
          ({ checksum }) => respond(checksum),
          () => undefined,
        ),
    });
    votes.set(group, vote);
  }
  return {
    stop: () => {
      for (const vote of votes.values()) vote.stop();
    },
  };
}
