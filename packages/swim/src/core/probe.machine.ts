/**
 * The failure detector: one member is probed in each protocol period (SWIM 3.1).
 *
 * A round pings the target directly. If no ack arrives in time, a few other members are asked to ping it (indirect probes), and this
 * member tries TCP. Any ack before the end of the period counts. The period grows while this member is slow itself (Lifeguard,
 * LHA-Probe).
 */
import { effect } from '@cluster/core';
import { assign, setup } from 'xstate';

export interface ProbeRound {
  readonly target: string;
  readonly seqNo: number;
  readonly periodMs: number;
  readonly pingTimeoutMs: number;
  readonly startedAtMs: number;
}

interface ProbeContext extends ProbeRound {
  /** Time to wait until the next period begins. */
  readonly restMs: number;
  /** Number of relays that sent a nack. */
  readonly nacks: number;
  readonly answeredOverStream: boolean;
}

export type ProbeEvent =
  | { readonly type: 'START'; readonly firstDelayMs: number }
  | { readonly type: 'STOP' }
  | { readonly type: 'TARGET_CHOSEN'; readonly round: ProbeRound }
  | { readonly type: 'NOBODY_TO_PROBE'; readonly periodMs: number }
  | { readonly type: 'ACK_RECEIVED'; readonly seqNo: number; readonly atMs: number }
  | { readonly type: 'NACK_RECEIVED'; readonly seqNo: number }
  | { readonly type: 'STREAM_ANSWERED'; readonly seqNo: number };

const pingOfRound = ({ context: { target, seqNo } }: { context: ProbeContext }) => ({ target, seqNo });

/** An ack ends the round, whether it came directly or through another member. */
const answered = {
  guard: 'isOfThisRound',
  target: 'waiting',
  actions: [
    {
      type: 'reportAnswer',
      params: ({ context, event }: { context: ProbeContext; event: { atMs: number } }) => ({
        target: context.target,
        roundTripMs: event.atMs - context.startedAtMs,
      }),
    },
    'waitForRest',
  ],
} as const;

/** One probe: direct, then indirect. */
export const probeMachine = setup({
  types: { context: {} as ProbeContext, events: {} as ProbeEvent },
  actions: {
    /** Results in TARGET_CHOSEN or NOBODY_TO_PROBE. */
    chooseTarget: effect(),
    sendPing: effect<{ target: string; seqNo: number }>(),
    askOthers: effect<{ target: string; seqNo: number }>(),
    reportAnswer: effect<{ target: string; roundTripMs: number }>(),
    reportFailure: effect<{ target: string; nacks: number }>(),
    reportOnlyStream: effect<{ target: string }>(),
    beginRound: assign(({ event, context }) =>
      event.type === 'TARGET_CHOSEN' ? { ...event.round, nacks: 0, answeredOverStream: false } : context,
    ),
    waitForFirst: assign({ restMs: ({ event }) => (event.type === 'START' ? event.firstDelayMs : 0) }),
    waitWholePeriod: assign({
      restMs: ({ event }) => (event.type === 'NOBODY_TO_PROBE' ? event.periodMs : 0),
    }),
    waitForRest: assign({
      restMs: ({ context, event }) =>
        event.type === 'ACK_RECEIVED'
          ? Math.max(0, context.periodMs - (event.atMs - context.startedAtMs))
          : 0,
    }),
    countNack: assign({ nacks: ({ context }) => context.nacks + 1 }),
    noteStream: assign({ answeredOverStream: true }),
  },
  guards: {
    isOfThisRound: ({ context, event }) => 'seqNo' in event && event.seqNo === context.seqNo,
    hasAnsweredOverStream: ({ context }) => context.answeredOverStream,
  },
  delays: {
    restOfPeriod: ({ context }) => context.restMs,
    pingTimeout: ({ context }) => context.pingTimeoutMs,
    endOfPeriod: ({ context }) => context.periodMs - context.pingTimeoutMs,
  },
}).createMachine({
  id: 'swim.probe',
  context: {
    target: '',
    seqNo: -1,
    periodMs: 0,
    pingTimeoutMs: 0,
    startedAtMs: 0,
    restMs: 0,
    nacks: 0,
    answeredOverStream: false,
  },
  initial: 'off',
  on: { STOP: '.off' },
  states: {
    off: {
      description: 'Not probing: before the start, and after a leave has begun.',
      on: { START: { target: 'waiting', actions: 'waitForFirst' } },
    },
    waiting: {
      description: 'No probe is in flight, and the next period has not started.',
      after: { restOfPeriod: 'choosing' },
      // ACK_RECEIVED: a late ack for a finished round.
    },
    choosing: {
      description: 'A period begins; the next member of the round-robin is being chosen (SWIM 4.3).',
      entry: 'chooseTarget',
      on: {
        TARGET_CHOSEN: { target: 'direct', actions: 'beginRound' },
        NOBODY_TO_PROBE: { target: 'waiting', actions: 'waitWholePeriod' },
      },
    },
    direct: {
      description: 'A ping has been sent to the target itself.',
      entry: { type: 'sendPing', params: pingOfRound },
      after: { pingTimeout: 'indirect' },
      on: {
        ACK_RECEIVED: answered,
      },
    },
    indirect: {
      description:
        'The direct ping timed out. Other members probe the target indirectly, and this one tries TCP (SWIM 3.1, ping-req).',
      entry: { type: 'askOthers', params: pingOfRound },
      after: {
        endOfPeriod: [
          {
            guard: 'hasAnsweredOverStream',
            target: 'choosing',
            actions: { type: 'reportOnlyStream', params: ({ context }) => ({ target: context.target }) },
          },
          {
            target: 'choosing',
            actions: {
              type: 'reportFailure',
              params: ({ context }) => ({ target: context.target, nacks: context.nacks }),
            },
          },
        ],
      },
      on: {
        ACK_RECEIVED: answered,
        NACK_RECEIVED: { guard: 'isOfThisRound', actions: 'countNack' },
        STREAM_ANSWERED: { guard: 'isOfThisRound', actions: 'noteStream' },
      },
    },
  },
});
