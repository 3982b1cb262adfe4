/** Planted bugs in interactive transactions, their write queue and the database lock. */
import { interactiveMachine, writeQueueMachine } from '@cluster/transactions/machines';
import type { WriteQueueMutant } from './write-queue-world.ts';

const neverMs = 1e9;

export const lockTrusted: WriteQueueMutant = {
  name: 'replicas trust the lock, and do not validate a commit',
  isLockTrusted: true,
};

export const releasedBeforeDrained: WriteQueueMutant = {
  name: 'the lock is released at the end of the time slice, while commits are in flight',
  machines: { writeQueue: writeQueueMachine.provide({ delays: { lockTimeout: 100 } }) },
};

export const timeSliceEndless: WriteQueueMutant = {
  name: 'a node keeps the lock while it has transactions',
  machines: { writeQueue: writeQueueMachine.provide({ delays: { timeSlice: neverMs } }) },
};

export const abandonedKeepsLock: WriteQueueMutant = {
  name: 'an abandoned transaction blocks the queue forever',
  machines: { writeQueue: writeQueueMachine.provide({ delays: { lockTimeout: neverMs } }) },
};

export const errorsUnconfirmed: WriteQueueMutant = {
  name: 'errors and rollbacks do not wait for the pending commits',
  machines: { interactive: interactiveMachine.provide({ guards: { sawUnconfirmed: () => false } }) },
};

export const barrierSkipped: WriteQueueMutant = {
  name: 'a rollback trusts the lock, and needs no read barrier',
  isBarrierSkipped: true,
};

export const writersIgnored: WriteQueueMutant = {
  name: 'the lock is granted without regard to waiting writes',
  areWritersIgnored: true,
};

export const lockNeverKept: WriteQueueMutant = {
  name: 'an uncontended node releases the lock after each commit',
  machines: { writeQueue: writeQueueMachine.provide({ guards: { isUncontended: () => false } }) },
};

export const contendedLockKept: WriteQueueMutant = {
  name: 'a node keeps the lock although others wait',
  machines: { writeQueue: writeQueueMachine.provide({ guards: { isUncontended: () => true } }) },
};
