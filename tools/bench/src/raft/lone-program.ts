/** A single-node Raft group: fills a log, and restarts from it. */
import { randomBytes } from 'node:crypto';
import { serveParent } from '@cluster/programs/child';
import type { Raft } from '@cluster/raft';
import { startRaft } from '@cluster/raft/node';
import { KeyValues, putCommand } from './key-value.ts';

export interface Filling {
  readonly dataDir: string;
  readonly entries: number;
  readonly valueBytes: number;
  readonly clients: number;
}

/** Since the call to start. */
export interface Restarted {
  /** The log has been read, and the replica takes part. */
  readonly startedMs: number;
  /** It is the leader, has applied its log and has accepted a write. */
  readonly servesMs: number;
  /** CPU time of the process until then, over all threads. */
  readonly startedCpuMs: number;
  readonly servesCpuMs: number;
  readonly entries: number;
}

const start = (dataDir: string): Promise<Raft> =>
  startRaft(
    { nodeId: 'alone', voters: ['alone'], dataDir },
    {
      channel: { send: () => undefined, onMessage: () => undefined },
      // No snapshots, so every entry stays in the log that it restarts from.
      stateMachine: new KeyValues({ snapshots: false }),
    },
  );

serveParent({
  fill: async ({ dataDir, entries, valueBytes, clients }: Filling): Promise<void> => {
    const raft = await start(dataDir);
    const value = randomBytes(valueBytes);
    let left = entries;
    const client = async (name: number): Promise<void> => {
      for (let turn = 0; left > 0; turn++) {
        left--;
        await raft.propose(putCommand(`c${name}:${turn}`, value));
      }
    };
    await Promise.all(Array.from({ length: clients }, (_, name) => client(name)));
  },
  restart: async (dataDir: string): Promise<Restarted> => {
    const begunMs = performance.now();
    const begun = process.cpuUsage();
    const cpuMs = (): number => {
      const { user, system } = process.cpuUsage(begun);
      return (user + system) / 1000;
    };
    const raft = await start(dataDir);
    const startedMs = performance.now() - begunMs;
    const startedCpuMs = cpuMs();
    const entries = raft.status().lastIndex;
    await raft.propose(putCommand('restarted', new Uint8Array(1)));
    return { startedMs, servesMs: performance.now() - begunMs, startedCpuMs, servesCpuMs: cpuMs(), entries };
  },
});
