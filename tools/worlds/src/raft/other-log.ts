/**
 * A replica that was started with an empty data directory and itself as the only voter. It bootstraps its own Raft log, to which no
 * other replica belongs. Its messages must not affect the other replicas' log, however long its log and however high its term is.
 */
import type { Clock } from '@cluster/core';
import type { LogStorage, RaftChannel, StateMachine } from '@cluster/raft';
import { RaftReplica } from '@cluster/raft/internal';
import { encodeCommand } from './commands.ts';

const proposeEveryMs = 5;
/** The number of an operation that no client uses, so that it would be noticed in the log of the others. */
const operation = 0xffff_ffff;

const forgetful: StateMachine = {
  restore: (done) => done({ ok: true, value: { appliedIndex: 0, sessions: [] } }),
  apply: ({ entries }, done) => done({ ok: true, value: entries.map(() => new Uint8Array(0)) }),
};

export interface OtherLogOptions {
  readonly nodeId: string;
  readonly voters: readonly string[];
  readonly clock: Clock;
  readonly channel: RaftChannel;
  readonly storage: LogStorage;
  readonly seed: number;
}

export function startOtherLog({ nodeId, voters, channel, ...ports }: OtherLogOptions): RaftReplica {
  // Before it has bootstrapped its own log, it would correctly join the other replicas' log.
  const deaf: RaftChannel = {
    send: (to, bytes) => channel.send(to, bytes),
    onMessage: (receive) =>
      channel.onMessage((from, bytes) => {
        if (replica.core.logNumber !== 0) receive(from, bytes);
      }),
  };
  const replica = new RaftReplica(
    { nodeId, voters: [...voters] },
    { ...ports, channel: deaf, stateMachine: forgetful },
  );
  const propose = (): void => {
    replica.propose(encodeCommand(operation), {}, () => undefined);
    ports.clock.setTimer(proposeEveryMs, propose);
  };
  replica.start((outcome) => {
    if (outcome.ok) propose();
  });
  return replica;
}
