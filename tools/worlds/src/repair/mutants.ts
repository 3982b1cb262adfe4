/** Planted bugs in log compaction and repair. */
import { Stepper } from '@cluster/core';
import { thesisRules } from '@cluster/raft/internal';
import { repairMachine, snapshotMachine } from '@cluster/raft/machines';
import { assign } from 'xstate';
import type { RepairMutant } from './repair-world.ts';

export const compactedBeforeFlush: RepairMutant = {
  name: 'the log is compacted before the flush has completed',
  stateMachine: ({ snapshots, ...rest }) => ({
    ...rest,
    snapshots: snapshots && {
      ...snapshots,
      flush: (done) => {
        snapshots.flush?.(() => undefined);
        done({ ok: true, value: undefined });
      },
    },
  }),
};

export const metadataNotSaved: RepairMutant = {
  name: 'the log is compacted without its metadata',
  savesMeta: false,
};

export const corruptStateUsed: RepairMutant = {
  name: 'a replica continues to use its corrupt state',
  stateMachine: (inner) => ({ ...inner, onCorruption: () => undefined }),
};

/** After it has taken a snapshot, the database stops applying when it is corrupt, but does not tell the replica. */
export const corruptLeaderSends: RepairMutant = {
  name: 'a corrupt leader continues to send a snapshot',
  stateMachine: ({ snapshots, ...inner }) => {
    let [hasTaken, isCorrupt] = [false, false];
    return {
      ...inner,
      onCorruption: (listener) =>
        inner.onCorruption?.((reason) => {
          isCorrupt = hasTaken;
          if (!hasTaken) listener(reason);
        }),
      apply: (batch, done) => (isCorrupt ? undefined : inner.apply(batch, done)),
      snapshots: snapshots && {
        ...snapshots,
        take: (done) => {
          hasTaken = true;
          snapshots.take(done);
        },
      },
    };
  },
};

export const snapshotNotVerified: RepairMutant = {
  name: 'a snapshot is not verified before it leaves the node',
  verifies: false,
};

export const corruptLeaderStays: RepairMutant = {
  name: 'a corrupt leader keeps its leadership',
  rules: {
    ...thesisRules,
    steppers: { repair: new Stepper(repairMachine.provide({ actions: { transferLeadership: assign({}) } })) },
  },
};

export const compactionForgotten: RepairMutant = {
  name: 'a completed flush does not replace the snapshot',
  rules: {
    ...thesisRules,
    steppers: { snapshot: new Stepper(snapshotMachine.provide({ actions: { compact: assign({}) } })) },
  },
};
