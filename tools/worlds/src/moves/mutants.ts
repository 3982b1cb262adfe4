/** Planted bugs in the deletion of a replica. */
import type { MoveMutant } from './host.ts';

export const tombstoneForgotten: MoveMutant = {
  name: 'a deleted replica leaves nothing behind',
  successor: (log) => ({ ...log, hardState: { term: 0, vote: null }, storage: null }),
};

export const onlyTermKept: MoveMutant = {
  name: 'a deleted replica leaves only its term and vote',
  successor: (log) => ({ ...log, storage: null }),
};

export const filesRemovedFirst: MoveMutant = {
  name: 'the snapshots are removed before the tombstone is durable',
  removesFilesFirst: true,
};
