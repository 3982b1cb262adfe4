/** Runs `writeQueueMachine`: admits the interactive write transactions of one node, under a cluster-wide lock. Clients are served round-robin. */
import {
  type ActionOf,
  type Clock,
  type Done,
  FairQueue,
  type Step,
  Stepper,
  type TimerHandle,
} from '@cluster/core';
import type { SnapshotFrom } from 'xstate';
import { transactionsError } from '../errors.ts';
import { type WriteQueueEvent, writeQueueMachine } from './write-queue.machine.ts';

type Machine = typeof writeQueueMachine;

/** The lock that a `WriteQueue` takes, and its time limit. */
export interface WriteQueueOptions<Lock> {
  readonly clock: Clock;
  readonly acquire: (done: Done<Lock>) => void;
  readonly release: (lock: Lock) => void;
  /** How long a transaction waits before it fails with `MANAGER_DATA_HELD`, in milliseconds. */
  readonly waitMaxMs: number;
}

/** A transaction's permission to run. Its calls may be repeated, and have no effect once the lock has timed out. */
export interface WriteGrant<Lock> {
  readonly lock: Lock;
  /** Its commit is in flight, so the next transaction may start. */
  proposed(): void;
  /** It is rolled back, or its commit has a result. */
  end(outcome?: 'conflict'): void;
}

interface Waiter<Lock> {
  readonly kind: string;
  readonly done: Done<WriteGrant<Lock>>;
}

/** One period of holding the lock. */
interface Tenure<Lock> {
  readonly lock: Lock;
  /** The transactions that are running or committing. They are all of one kind. */
  readonly active: Set<Waiter<Lock>>;
  running: Waiter<Lock> | null;
}

const stepper = new Stepper(writeQueueMachine);

/** Lets the write transactions of one node run one after another, while their commits overlap. */
export class WriteQueue<Lock> {
  readonly #options: WriteQueueOptions<Lock>;
  readonly #waiting = new FairQueue<Waiter<Lock>>();
  readonly #timers = new Map<string, TimerHandle>();
  /** Inputs that arrive while another is handled. */
  readonly #inputs: (() => void)[] = [];
  #snapshot: SnapshotFrom<Machine> = stepper.start(undefined).snapshot;
  #tenure: Tenure<Lock> | null = null;
  #failFirst: ((waiter: Waiter<Lock>) => void) | null = null;

  constructor(options: WriteQueueOptions<Lock>) {
    this.#options = options;
  }

  /**
   * Completes when the transaction may run.
   * @param kind a transaction starts only after the commits of other kinds have their results.
   */
  enter(client: string, kind: string, done: Done<WriteGrant<Lock>>): void {
    const { clock, waitMaxMs } = this.#options;
    const timer = clock.setTimer(waitMaxMs, () =>
      this.#handle(() => {
        this.#waiting.remove(client, waiter);
        const message = `The database is locked: the transaction has waited for the limit of ${waitMaxMs} ms.`;
        done({ ok: false, error: transactionsError('MANAGER_DATA_HELD', message) });
      }),
    );
    const waiter: Waiter<Lock> = {
      kind,
      done: (outcome) => {
        timer.cancel();
        done(outcome);
      },
    };
    this.#handle(() => this.#waiting.push(client, waiter));
  }

  /** Handles inputs one at a time, so that callbacks may call back. */
  #handle(input: () => void): void {
    if (this.#inputs.push(input) > 1) return;
    try {
      for (const next of this.#inputs) {
        next();
        this.#advance();
      }
    } finally {
      this.#inputs.length = 0;
    }
  }

  #advance(): void {
    const tenure = this.#tenure;
    if (tenure?.running === null) {
      const [next] = this.#waiting.heads();
      const [last] = tenure.active;
      const isAdmitting = this.#snapshot.matches({ holding: 'admitting' });
      if (isAdmitting && next !== undefined && (last === undefined || last.kind === next.kind))
        this.#admit(tenure, next);
      else if (last === undefined) this.#send({ type: 'DRAINED' });
    }
    if (this.#tenure === null && this.#waiting.size > 0) this.#send({ type: 'REQUESTED' });
  }

  #admit(tenure: Tenure<Lock>, waiter: Waiter<Lock>): void {
    this.#waiting.shift();
    tenure.active.add(waiter);
    tenure.running = waiter;
    const yieldToNext = (): void => {
      if (tenure.running === waiter) tenure.running = null;
    };
    const end = (outcome?: 'conflict'): void => {
      yieldToNext();
      tenure.active.delete(waiter);
      if (outcome === 'conflict' && tenure === this.#tenure) this.#send({ type: 'CONFLICT' });
    };
    const grant: WriteGrant<Lock> = {
      lock: tenure.lock,
      proposed: () => this.#handle(yieldToNext),
      end: (outcome) => this.#handle(() => end(outcome)),
    };
    waiter.done({ ok: true, value: grant });
  }

  #send(event: WriteQueueEvent): void {
    const { snapshot, actions }: Step<Machine> = stepper.next(this.#snapshot, event);
    this.#snapshot = snapshot;
    for (const action of actions) {
      if (action.kind === 'act') {
        this.#perform(action.action);
        continue;
      }
      this.#timers.get(action.id)?.cancel();
      if (action.kind === 'cancelTimer') continue;
      const fire = (): void => this.#handle(() => this.#send(action.event));
      this.#timers.set(action.id, this.#options.clock.setTimer(action.delayMs, fire));
    }
  }

  #perform({ type }: ActionOf<Machine>): void {
    switch (type) {
      case 'acquireLock':
        return this.#options.acquire((outcome) =>
          this.#handle(() => {
            if (outcome.ok) this.#tenure = { lock: outcome.value, active: new Set(), running: null };
            else this.#failFirst = ({ done }) => done(outcome);
            this.#send({ type: outcome.ok ? 'LOCK_ACQUIRED' : 'LOCK_FAILED' });
          }),
        );
      case 'rejectFirst': {
        const first = this.#waiting.shift();
        if (first !== undefined) this.#failFirst?.(first);
        return;
      }
      case 'releaseLock': {
        const tenure = this.#tenure;
        this.#tenure = null;
        if (tenure !== null) this.#options.release(tenure.lock);
      }
    }
  }
}
