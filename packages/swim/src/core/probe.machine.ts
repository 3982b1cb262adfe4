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
  readonly waitMs: number;
  /** Number of relays that sent a nack. */
  readonly nacks: number;
  readonly hasTcpAck: boolean;
}

export type ProbeEvent =
  | { readonly type: 'START'; readonly firstDelayMs: number }
  | { readonly type: 'STOP' }
  | { readonly type: 'TARGET_CHOSEN'; readonly round: ProbeRound }
  | { readonly type: 'NO_TARGET'; readonly periodMs: number }
  | { readonly type: 'ACK_RECEIVED'; readonly seqNo: number; readonly atMs: number }
  | { readonly type: 'NACK_RECEIVED'; readonly seqNo: number }
  | { readonly type: 'TCP_ACK_RECEIVED'; readonly seqNo: number };

const pingOfRound = ({ context: { target, seqNo } }: { context: ProbeContext }) => ({ target, seqNo });

/** An ack ends the round, whether it came directly or through another member. */
const answered = {
  guard: 'isOfThisRound',
  target: 'waiting',
  actions: [
    {
      type: 'reportAck',
      params: ({ context, event }: { context: ProbeContext; event: { atMs: number } }) => ({
        target: context.target,
        roundTripMs: event.atMs - context.startedAtMs,
      }),
    },
    'awaitEndOfPeriod',
  ],
} as const;

/** One probe: direct, then indirect. */
export const probeMachine = setup({
  types: { context: {} as ProbeContext, events: {} as ProbeEvent },
  actions: {
    /** Results in TARGET_CHOSEN or NO_TARGET. */
    chooseTarget: effect(),
    sendPing: effect<{ target: string; seqNo: number }>(),
    sendPingReq: effect<{ target: string; seqNo: number }>(),
    reportAck: effect<{ target: string; roundTripMs: number }>(),
    reportFailure: effect<{ target: string; nacks: number }>(),
    reportTcpOnly: effect<{ target: string }>(),
    beginRound: assign(({ event, context }) =>
      event.type === 'TARGET_CHOSEN' ? { ...event.round, nacks: 0, hasTcpAck: false } : context,
    ),
    waitForFirst: assign({ waitMs: ({ event }) => (event.type === 'START' ? event.firstDelayMs : 0) }),
    waitWholePeriod: assign({
      waitMs: ({ event }) => (event.type === 'NO_TARGET' ? event.periodMs : 0),
    }),
    awaitEndOfPeriod: assign({
      waitMs: ({ context, event }) =>
        event.type === 'ACK_RECEIVED'
          ? Math.max(0, context.periodMs - (event.atMs - context.startedAtMs))
          : 0,
    }),
    countNack: assign({ nacks: ({ context }) => context.nacks + 1 }),
    recordTcpAck: assign({ hasTcpAck: true }),
  },
  guards: {
    isOfThisRound: ({ context, event }) => 'seqNo' in event && event.seqNo === context.seqNo,
    ackedOverTcp: ({ context }) => context.hasTcpAck,
  },
  delays: {
    restOfPeriod: ({ context }) => context.waitMs,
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
    waitMs: 0,
    nacks: 0,
    hasTcpAck: false,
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
        NO_TARGET: { target: 'waiting', actions: 'waitWholePeriod' },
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
      entry: { type: 'sendPingReq', params: pingOfRound },
      after: {
        endOfPeriod: [
          {
            guard: 'ackedOverTcp',
            target: 'choosing',
            actions: { type: 'reportTcpOnly', params: ({ context }) => ({ target: context.target }) },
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
        TCP_ACK_RECEIVED: { guard: 'isOfThisRound', actions: 'recordTcpAck' },
      },
    },
  },
});
