/** Controller election. The lease controller acknowledges heartbeats, expires leases and runs failovers. See decision 0022. */
import { effect } from '@cluster/core';
import { setup } from 'xstate';

export type ElectionEvent =
  /**
   * This node should be the lease controller, because it leads the control store's Raft group, or because the last lease controller
   * is gone.
   */
  | { readonly type: 'WANTED' }
  | { readonly type: 'UNWANTED' }
  /** The record `steward` names this term. */
  | { readonly type: 'CLAIMED' }
  /** The leases have been read after the record `steward` was written. */
  | { readonly type: 'LOADED' }
  /** The record `steward` names another term. */
  | { readonly type: 'LOST' };

/** Whether this node is the lease controller. */
export const electionMachine = setup({
  types: { events: {} as ElectionEvent },
  actions: { claim: effect(), loadLeases: effect(), serve: effect(), resign: effect() },
}).createMachine({
  id: 'leases.election',
  initial: 'standby',
  states: {
    standby: {
      description: 'Another node is the lease controller, or none is needed.',
      on: { WANTED: 'claiming' },
    },
    claiming: {
      description: 'Writing the `steward` record, which fences all later writes of the previous controller.',
      entry: 'claim',
      on: { CLAIMED: 'loading', UNWANTED: 'standby' },
    },
    loading: {
      description:
        'Loading the leases. No heartbeat is acknowledged yet: the previous controller may have expired its lease.',
      entry: 'loadLeases',
      on: { LOADED: 'serving', LOST: 'standby', UNWANTED: 'standby' },
    },
    serving: {
      description: 'Acknowledges heartbeats, expires leases and runs failovers.',
      entry: 'serve',
      exit: 'resign',
      on: { LOST: 'standby', UNWANTED: 'standby' },
    },
  },
});
