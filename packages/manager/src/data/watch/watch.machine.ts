/**
 * Chooses the node from which a reader gets row changes. All watchers of a process at one cursor share a reader.
 *
 * A cursor is valid on every replica, so a reader needs no handover: it repeats its request at the next node. A *round* tries each node
 * once, and a page from a replica that keeps up starts a new one. Pages in between are not events, unless they start or end a copy.
 */
import { effect } from '@cluster/core';
import { failures } from '@cluster/core/support';
import { setup } from 'xstate';

export type WatchEvent = { readonly reader: string } & (
  | {
      readonly type: 'SOURCES_LISTED';
      /** The nodes that have not failed in this round, best first. */
      readonly untried: readonly string[];
      /** False if waiting cannot help any node of this round, or the reader serves a client, which has other nodes to try. */
      readonly mayRetry: boolean;
      /** The rounds that have failed in a row. */
      readonly rounds: number;
    }
  | { readonly type: 'PAGE_READ'; readonly synced: boolean }
  | { readonly type: 'SOURCE_FAILED' | 'SOURCE_LAGGING' | 'SOURCE_UNSUPPORTED' | 'REFUSED' | 'ABANDONED' }
);

const backoffMsMin = 50;
const backoffMsMax = 1000;

const reading = {
  SOURCE_FAILED: 'locating',
  SOURCE_LAGGING: 'locating',
  SOURCE_UNSUPPORTED: 'locating',
  REFUSED: { target: 'closed', actions: 'failWatchers' },
  ABANDONED: 'closed',
} as const;
const copyBegan = { guard: 'isCopyPending', target: 'copying' } as const;
const copyEnded = { guard: 'isSynced', target: 'following' } as const;

/** Reads row changes from one replica after another. */
export const watchMachine = setup({
  types: { events: {} as WatchEvent },
  guards: {
    hasUntriedSource: ({ event }) => event.type === 'SOURCES_LISTED' && event.untried.length > 0,
    mayRetry: ({ event }) => event.type === 'SOURCES_LISTED' && event.mayRetry,
    isSynced: ({ event }) => event.type === 'PAGE_READ' && event.synced,
    isCopyPending: ({ event }) => event.type === 'PAGE_READ' && !event.synced,
  },
  delays: {
    backoff: ({ event }) =>
      Math.min(backoffMsMax, backoffMsMin * 2 ** (event.type === 'SOURCES_LISTED' ? event.rounds : 0)),
  },
  actions: {
    listSources: effect(),
    readFrom: effect<{ source: string }>(),
    startRound: effect(),
    failWatchers: effect(),
    release: effect(),
  },
}).createMachine({
  id: 'manager.watch',
  meta: failures(
    {
      what: 'watch source lost',
      code: 'MANAGER_NO_ENDPOINT',
      on: {
        SOURCE_FAILED: 'the node did not serve the request',
        SOURCE_LAGGING: 'the replica did not pass a read barrier in time',
      },
    },
    { what: 'watch refused', code: 'MANAGER_WATCH_REFUSED', on: { REFUSED: 'a node refused the request' } },
  ),
  initial: 'locating',
  states: {
    locating: {
      description: 'Looking for a node that has not failed in this round.',
      entry: 'listSources',
      on: {
        SOURCES_LISTED: [
          {
            guard: 'hasUntriedSource',
            target: 'connecting',
            actions: { type: 'readFrom', params: ({ event }) => ({ source: event.untried[0] ?? '' }) },
          },
          { guard: 'mayRetry', target: 'backingOff' },
          { target: 'closed', actions: 'failWatchers' },
        ],
        ABANDONED: 'closed',
      },
    },
    connecting: {
      description: 'The chosen node has not sent a page yet.',
      on: { ...reading, PAGE_READ: [copyEnded, copyBegan] },
    },
    copying: {
      description: 'Reading existing rows in key order, and the changes of those that it has read.',
      on: { ...reading, PAGE_READ: copyEnded },
    },
    following: {
      description: 'No copy is pending. It long-polls for transactions while a watcher waits.',
      on: { ...reading, PAGE_READ: copyBegan },
    },
    backingOff: {
      description: 'Every node has failed in this round. The watchers keep waiting.',
      after: { backoff: { target: 'locating', actions: 'startRound' } },
      on: { ABANDONED: 'closed' },
    },
    closed: {
      description: 'No watcher needs it any more, or they have received an error.',
      type: 'final',
      entry: 'release',
    },
  },
});
