/** Planted bugs in the balancing of shard leaders. */
import { leaderBalanceMachine } from '@cluster/manager/machines';
import type { LeaderBalanceMutant } from './leader-balance-world.ts';

const proceedsUnless = (verdict: string): typeof leaderBalanceMachine =>
  leaderBalanceMachine.provide({
    guards: { isAccepted: ({ event }) => event.type === 'OFFER_RETURNED' && event.verdict !== verdict },
  });

export const refusalIgnored: LeaderBalanceMutant = {
  name: 'a shard goes to a voter that has refused it',
  machine: proceedsUnless('busy'),
};

export const offersOverlap: LeaderBalanceMutant = {
  name: 'two nodes transfer to one voter at the same time',
  machine: proceedsUnless('refused'),
};

export const precedenceIgnored: LeaderBalanceMutant = {
  name: 'shards move during a backup or a rolling restart',
  machine: leaderBalanceMachine.provide({ guards: { isSuspended: () => false } }),
};

export const pauseSkipped: LeaderBalanceMutant = {
  name: 'transfers follow each other without a pause',
  machine: leaderBalanceMachine.provide({ delays: { pause: 1 } }),
};

export const neverMoves: LeaderBalanceMutant = {
  name: 'the leaders stay where the elections have put them',
  machine: leaderBalanceMachine.provide({ guards: { hasMove: () => false } }),
};
