/** Turns effects of the core into the events that a replica's listeners get. */
import type { RaftEventBody } from './api.ts';
import type { RaftEffect } from './core/inputs-and-effects.ts';
import type { SnapshotId } from './core/types.ts';

type EventEffect = Extract<
  RaftEffect,
  {
    type:
      | 'snapshotTaken'
      | 'snapshotInstalled'
      | 'snapshotFailed'
      | 'stateCorrupt'
      | 'stateRepaired'
      | 'membersChanged'
      | 'leftOut'
      | 'roleChanged'
      | 'leaderChanged'
      | 'strangerHeard'
      | 'storageReplaced'
      | 'storageTakenIn';
  }
>;

/** A log ID as a string; null if there is none. */
export const logName = (log: number): string | null =>
  log === 0 ? null : log.toString(16).padStart(13, '0');

/** @param readmits whether a member that has lost its storage is readmitted automatically. */
export function eventBodyOf(effect: EventEffect, readmits = true): RaftEventBody {
  switch (effect.type) {
    case 'snapshotTaken':
      return { type: 'SnapshotTaken', ...sizeOf(effect.id) };
    case 'snapshotInstalled':
      return { type: 'SnapshotInstalled', ...sizeOf(effect.id) };
    case 'snapshotFailed':
      return { type: 'SnapshotFailed', reason: effect.reason };
    case 'stateCorrupt':
      return { type: 'StateCorrupt', reason: effect.reason };
    case 'stateRepaired':
      return { type: 'StateRepaired', index: effect.index };
    case 'membersChanged':
      return { type: 'MembersChanged', configuration: effect.configuration, index: effect.index };
    case 'leftOut':
      return { type: 'LeftOut', index: effect.index };
    case 'roleChanged':
      return { type: 'RoleChanged', role: effect.role, term: effect.term };
    case 'leaderChanged':
      return { type: 'LeaderChanged', leaderId: effect.leaderId, term: effect.term };
    case 'strangerHeard':
      return { type: 'StrangerHeard', peer: effect.from, log: logName(effect.log) };
    case 'storageReplaced':
      return { type: 'StorageReplaced', nodeId: effect.nodeId, isReadmitted: readmits };
    case 'storageTakenIn':
      return { type: 'StorageTakenIn', nodeId: effect.nodeId };
  }
}

/** Describes a snapshot without its checksum. */
export const sizeOf = ({
  index,
  term,
  bytes,
}: SnapshotId): { index: number; term: number; bytes: number } => ({
  index,
  term,
  bytes,
});
