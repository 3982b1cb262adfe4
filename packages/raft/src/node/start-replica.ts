/** Starts a replica on an open data directory, with Node's ports, a trace and an abort signal. */
import type { AnyLogger, Metrics, Recording, TraceOptions, Tracer } from '@cluster/core';
import { systemRandom } from '@cluster/core/node';
import { withRecording } from '@cluster/core/node/support';
import { callUser, onAbort, recordedPorts, startWithSignal } from '@cluster/core/support';
import type { RaftStatus } from '../api.ts';
import type { RaftConfigInput } from '../generated/options.ts';
import type { RaftChannel, RaftPorts, StateMachine, WithSimpleStateMachine } from '../ports.ts';
import { Raft } from '../raft.ts';
import { EngineStateMachine } from './engine/engine-state-machine.ts';
import type { LogFolder } from './log-folder.ts';

/** The settings of a replica on Node. */
export interface ReplicaOptions extends RaftConfigInput, TraceOptions {
  /** Aborts the start. If it fires later, it stops the replica. */
  readonly signal?: AbortSignal | undefined;
}

/** The ports of a replica on Node. */
export interface StartRaftPorts {
  readonly channel: RaftChannel;
  readonly stateMachine: StateMachine;
  readonly logger?: AnyLogger | undefined;
  readonly metrics?: Metrics | undefined;
  readonly tracer?: Tracer | undefined;
}

export type AnyPorts = StartRaftPorts | WithSimpleStateMachine<StartRaftPorts>;

/**
 * @param open returns the storage, and the function that releases it when this replica stops.
 * @param onRunning gets the replica before a sole voter's replay, which ends if the replica is stopped.
 */
export function startReplica(
  options: ReplicaOptions,
  ports: AnyPorts,
  open: () => Promise<LogFolder>,
  onRunning?: (raft: Raft) => void,
): Promise<Raft> {
  const { signal, trace, inspect, ...config } = options;
  const { logger, tracer } = ports;
  const source = { nodeId: config.nodeId, code: 'RAFT_CONFIG_INVALID', logger, tracer };
  const start = async (recording: Recording): Promise<Raft> => {
    const storage = await open();
    const all = { ...ports, ...storage.ports, seed: systemRandom.u32(), ...recordedPorts(recording) };
    const { stateMachine } = ports;
    const closing = new AbortController();
    const close = async (): Promise<void> => {
      closing.abort();
      try {
        if (stateMachine instanceof EngineStateMachine) await stateMachine.close();
      } finally {
        await storage.close();
      }
    };
    const stopListening = onAbort(signal, () =>
      callUser(logger, 'abortInstall()', () => (stateMachine as StateMachine).abortInstall?.()),
    );
    let raft: Raft | undefined;
    try {
      raft = await Raft.start(config, all as RaftPorts, close);
      onRunning?.(raft);
      if (isSoleVoter(raft.status())) await replay(raft, [signal, closing.signal]);
      return raft;
    } catch (error) {
      await (raft?.stop() ?? close());
      throw error;
    } finally {
      stopListening();
    }
  };
  const codes = { abortedCode: 'RAFT_ABORTED', invalidCode: 'RAFT_ARGUMENT_INVALID' };
  const except = ['propose', 'proposeExactlyOnce', 'read'];
  return startWithSignal({ signal, ...codes, logger, except }, () =>
    withRecording({ trace, inspect }, source, start),
  );
}

/** Whether the replica commits its log without any other node. */
const isSoleVoter = ({ admission, configuration, isLogIncomplete, nodeId }: RaftStatus): boolean =>
  admission === 'member' &&
  isLogIncomplete !== true &&
  configuration.voters.length === 1 &&
  [...configuration.voters, ...configuration.outgoing].every((voter) => voter === nodeId);

/** Waits until the stored entries are applied, or a signal aborts. Rejects with the error that stops the replica meanwhile. */
async function replay({ replica }: Raft, signals: readonly (AbortSignal | undefined)[]): Promise<void> {
  const { core } = replica;
  const { lastIndex } = core;
  if (core.appliedIndex >= lastIndex) return;
  const { promise, resolve, reject } = Promise.withResolvers<void>();
  const removers = [
    replica.onProgress(() => core.appliedIndex >= lastIndex && resolve()),
    replica.onEvent((event) => event.type === 'Failed' && reject(event.error)),
    ...signals.map((signal) => onAbort(signal, () => resolve())),
  ];
  if (!replica.isRunning) resolve();
  await promise.finally(() => removers.forEach((remove) => remove?.()));
}
