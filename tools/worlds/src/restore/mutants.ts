/** Planted bugs in the index jump of a restored log. */
import { Stepper } from '@cluster/core';
import { thesisRules } from '@cluster/raft/internal';
import { indexJumpMachine } from '@cluster/raft/machines';
import type { RestoreMutant } from './restore-world.ts';

export const jumpBeforeCommit: RestoreMutant = {
  name: 'a replica jumps to a target that is not committed',
  rules: {
    ...thesisRules,
    steppers: {
      indexJump: new Stepper(
        indexJumpMachine.provide({
          guards: { mayJump: ({ event }) => event.type === 'TARGET_KNOWN' && event.knowsVoters },
        }),
      ),
    },
  },
};
