/** The sessions that the nodes serve: each is a register and a counter. A response says where the session lives, and since when. */
import { setTimeout as sleep } from 'node:timers/promises';
import type { OpenSession } from '@cluster/manager';
import type { Value } from '../history/operation.ts';

export type SessionRequest =
  | { readonly op: 'get' | 'del' | 'count' }
  | { readonly op: 'put' | 'append'; readonly value: string }
  | { readonly op: 'cas'; readonly expect: Value; readonly value: string };

interface State {
  /** The epoch in which it began: another one means that the state before is lost. */
  begun: number;
  value: Value;
  count: number;
}

export interface SessionAnswer extends Readonly<State> {
  readonly node: string;
  readonly epoch: number;
  /** False: a `cas` found another value. */
  readonly done: boolean;
}

export const pack = (value: SessionRequest | SessionAnswer | State): Uint8Array =>
  new TextEncoder().encode(JSON.stringify(value));
export const unpack = <T extends SessionRequest | SessionAnswer | State>(bytes: Uint8Array): T =>
  JSON.parse(new TextDecoder().decode(bytes)) as T;

/** One in so many requests takes a moment, so that a move or a fault can come in the middle of it. */
const slowEvery = 8;
const slowMs = 5;

export function registerSession(node: string): OpenSession {
  let requests = 0;
  return (_id, saved) => {
    const state: State = saved === null ? { begun: 0, value: null, count: 0 } : unpack<State>(saved);
    return {
      save: () => pack(state),
      handle: async (bytes, { epoch }) => {
        if (++requests % slowEvery === 0) await sleep(slowMs);
        if (state.begun === 0) state.begun = epoch;
        const done = perform(state, unpack<SessionRequest>(bytes));
        return pack({ ...state, node, epoch, done });
      },
    };
  };
}

function perform(state: State, request: SessionRequest): boolean {
  switch (request.op) {
    case 'get':
      return true;
    case 'count':
      state.count++;
      return true;
    case 'put':
      state.value = request.value;
      return true;
    case 'append':
      state.value = (state.value ?? '') + request.value;
      return true;
    case 'del':
      state.value = null;
      return true;
    case 'cas':
      if (state.value !== request.expect) return false;
      state.value = request.value;
      return true;
  }
}
