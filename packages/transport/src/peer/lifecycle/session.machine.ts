import { setup } from 'xstate';
import { effect } from '@cluster/core';

/** Why a session ended. */
export type SessionEnd = 'the peer began anew' | 'it was not resumed in time' | 'the peer left';

export type SessionEvent =
  /** A connection was admitted, and there is no session that both sides could continue. */
  | { readonly type: 'STARTED' }
  /** A connection was admitted, and continues this session. */
  | { readonly type: 'RESUMED' }
  /** The peer drains, and its session moves here from the machine that its successor will use. */
  | { readonly type: 'MOVED' }
  | { readonly type: 'INTERRUPTED' }
  /** The connection ended after a GOAWAY, or because the peer flooded it. */
  | { readonly type: 'ENDED' };

export interface SessionLimits {
  /** How long a session outlives its connection. */
  readonly resumeTimeoutMs: number;
}

/**
 * The session between two processes. Its messages are numbered, acknowledged, sent again after a reconnect, and dropped if
 * they arrive twice. Messages that are unacknowledged at the end of a session may or may not have been delivered, and only
 * the caller can decide what that means.
 */
export const sessionMachine = setup({
  types: {
    context: {} as SessionLimits,
    events: {} as SessionEvent,
    input: {} as SessionLimits,
  },
  actions: {
    /** Sequence numbers start at one, on the connection just admitted. */
    begin: effect(),
    /** Drops the frames that the peer has received, and resends the rest. */
    resume: effect(),
    detach: effect(),
    /** Fails calls that were sent. `keepQueued`: frames that were never sent go to the next session. */
    lose: effect<{ readonly why: SessionEnd; readonly keepQueued: boolean }>(),
  },
  delays: { resumeTimeout: ({ context }) => context.resumeTimeoutMs },
}).createMachine({
  id: 'transport.session',
  context: ({ input }) => input,
  initial: 'absent',
  states: {
    absent: {
      description: 'There is no session: none has started, or the last one has ended.',
      on: { STARTED: { target: 'up', actions: 'begin' }, MOVED: 'up' },
    },
    up: {
      description: 'A connection carries the session.',
      on: {
        STARTED: {
          actions: [{ type: 'lose', params: { why: 'the peer began anew', keepQueued: true } }, 'begin'],
        },
        RESUMED: { actions: 'resume' },
        INTERRUPTED: { target: 'interrupted', actions: 'detach' },
        ENDED: {
          target: 'absent',
          actions: ['detach', { type: 'lose', params: { why: 'the peer left', keepQueued: false } }],
        },
      },
    },
    interrupted: {
      description:
        'The connection is lost, and unacknowledged frames wait for the next one. Failed dials do not end the session, because the peer may still be able to dial in.',
      after: {
        resumeTimeout: {
          target: 'absent',
          actions: { type: 'lose', params: { why: 'it was not resumed in time', keepQueued: false } },
        },
      },
      on: {
        RESUMED: { target: 'up', actions: 'resume' },
        STARTED: {
          target: 'up',
          actions: [{ type: 'lose', params: { why: 'the peer began anew', keepQueued: true } }, 'begin'],
        },
      },
    },
  },
});
