/**
 * How a leader sends a snapshot to one follower that needs compacted entries (Raft thesis 5.1). It sends one chunk at a time, each
 * after the follower has responded to the one before and the rate limit allows it. Each response says how much the follower has. So
 * the next chunk begins where the follower's file ends, whatever messages were lost or duplicated.
 */
import { effect } from '@cluster/core';
import { assign, setup } from 'xstate';

export interface SendingInput {
  /** An unacknowledged chunk is resent after this time. */
  readonly answerMs: number;
  /** Minimum time between a response and the next chunk. It enforces the rate limit. */
  readonly paceMs: number;
}

export interface SendingContext extends SendingInput {
  readonly pauseMs: number;
}

export type SendingEvent =
  /** A snapshot is available that the leader's log continues. */
  | { readonly type: 'SNAPSHOT_THERE' }
  /** The chunk has been read from the disk and sent. */
  | { readonly type: 'SENT' }
  /** The chunk cannot be read from the disk. */
  | { readonly type: 'UNREADABLE' }
  /** The follower has responded since, and has not received the chunk. */
  | { readonly type: 'MISSED' }
  /**
   * The length of the follower's file has changed. `tookMs` is the time since the chunk was requested from the disk, and `scale` the
   * size of that chunk in multiples of the smallest one.
   */
  | { readonly type: 'MOVED'; readonly tookMs: number; readonly scale: number }
  /** The follower has received the whole snapshot. */
  | { readonly type: 'ALL_THERE' }
  /** The snapshot is too old for the follower, or the follower has been silent for too long. */
  | { readonly type: 'OUTGROWN' }
  /** The follower found that the checksum is wrong. */
  | { readonly type: 'REFUSED' };

/** The transfer of one snapshot to a follower. */
export const sendingMachine = setup({
  types: { context: {} as SendingContext, events: {} as SendingEvent, input: {} as SendingInput },
  actions: {
    wantSnapshot: effect(),
    readPiece: effect(),
    /** The leader must not use this snapshot any more. */
    giveUpSnapshot: effect(),
    /**
     * The next pause is as long as the last chunk took. This is short on idle machines. On busy machines it leaves time for other
     * work.
     */
    noteHowLongItTook: assign(({ context: { paceMs, answerMs }, event }) => {
      if (event.type !== 'MOVED') return {};
      const tookMs = Math.ceil(event.tookMs);
      return { pauseMs: Math.max(paceMs, paceMs * event.scale - tookMs, Math.min(answerMs, tookMs)) };
    }),
  },
  delays: { answer: ({ context }) => context.answerMs, pause: ({ context }) => context.pauseMs },
}).createMachine({
  id: 'raft.sending',
  context: ({ input }) => ({ ...input, pauseMs: input.paceMs }),
  initial: 'lacking',
  states: {
    lacking: {
      description: 'No usable snapshot exists, so one must be taken first (thesis 5.1).',
      entry: 'wantSnapshot',
      on: { SNAPSHOT_THERE: 'reading' },
    },
    reading: {
      description: 'The next chunk is read from disk and sent (thesis 5.1, figure 5.3).',
      entry: 'readPiece',
      on: {
        SENT: 'awaitingAnswer',
        UNREADABLE: { target: 'lacking', actions: 'giveUpSnapshot' },
      },
    },
    awaitingAnswer: {
      description:
        'The follower writes the chunk. The chunk is resent after a timeout, or if the responses show that it was lost (thesis 5.1).',
      after: { answer: 'reading' },
      on: {
        MISSED: 'reading',
        MOVED: { target: 'pausing', actions: 'noteHowLongItTook' },
        ALL_THERE: 'awaitingInstall',
        OUTGROWN: 'lacking',
        REFUSED: { target: 'lacking', actions: 'giveUpSnapshot' },
      },
    },
    pausing: {
      description: 'The next chunk is delayed by the rate limit (thesis 5.1.2).',
      after: { pause: 'reading' },
      on: { OUTGROWN: 'lacking' },
    },
    awaitingInstall: {
      description:
        'The follower has all chunks, and verifies and installs the snapshot. Heartbeats poll for the result (thesis 5.1).',
      on: {
        MOVED: { target: 'pausing', actions: 'noteHowLongItTook' },
        OUTGROWN: 'lacking',
        REFUSED: { target: 'lacking', actions: 'giveUpSnapshot' },
      },
    },
  },
});
