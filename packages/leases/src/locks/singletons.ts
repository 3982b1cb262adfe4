/** This node's callers of `singleton()`. Executes the actions of their machines. */
import { type Logger, Stepper } from '@cluster/core';
import { describeError } from '@cluster/core/support';
import { leasesError, lockLost } from '../errors.ts';
import { CallMachines } from './call-machines.ts';
import { type Claim, type Claims, type ClaimsOptions, releaseClaim } from './claims.ts';
import { singletonMachine } from './singleton.machine.ts';

/** One run of a singleton job. */
export interface SingletonRun {
  /** The fencing token of this run, as of a held lock. */
  readonly fencingToken: number;
  /** Aborts when the job must stop: the lock is lost, this node is leaving, the caller's signal aborted, or the job threw. */
  readonly signal: AbortSignal;
  /** Whether the lock is held now, by this node's clock. Check it immediately before each protected action. */
  readonly isHeld: () => boolean;
}

export interface SingletonJob {
  /** @param settled takes `{ error }` if the job threw. */
  run(run: SingletonRun, settled: (failure?: { readonly error: unknown }) => void): void;
  /** The last run has settled, and the lock is released. */
  stopped(): void;
}

/** The ports and settings of {@link Singletons}. */
export interface SingletonsOptions extends Pick<
  ClaimsOptions,
  'nodeId' | 'clock' | 'tracer' | 'lease' | 'onBug'
> {
  readonly claims: Pick<Claims, 'claim'>;
  readonly logger: Logger;
}

const stepper = new Stepper(singletonMachine);

/** Runs each `singleton()` job while this node holds its lock. */
export class Singletons {
  readonly #options: SingletonsOptions;
  readonly #machines: CallMachines<typeof singletonMachine>;

  constructor(options: SingletonsOptions) {
    this.#options = options;
    this.#machines = new CallMachines('singleton', stepper, options);
  }

  /** @returns a function that aborts the job and ends the campaign. */
  start(name: string, job: SingletonJob): () => void {
    const { claims, lease, logger } = this.#options;
    const machine = this.#machines.create(name);
    let claim: Claim;
    let fencingToken = 0;
    let controller: AbortController;
    let reason: unknown;
    machine.start({
      claim() {
        const own = claims.claim(name, {
          held(token) {
            fencingToken = token;
            machine.send('ACQUIRED');
          },
          lost() {
            if (claim !== own) return;
            reason = lockLost(name);
            machine.send('LOST');
          },
          failed(error) {
            if (claim !== own) return;
            logger.log('warn', 'cannot claim the lock of a singleton job; retrying', {
              name,
              error: error.line,
            });
            machine.send('CLAIM_FAILED');
          },
        });
        claim = own;
        own.begin();
      },
      run() {
        const own = claim;
        const { signal } = (controller = new AbortController());
        job.run({ fencingToken, signal, isHeld: () => own.isHeld() }, (failure) => {
          if (failure === undefined) return machine.send('RETURNED');
          reason = failure.error;
          if (!signal.aborted || !isAbortError(failure.error, signal))
            logger.log('error', 'singleton job threw', { name, error: describeError(failure.error) });
          machine.send('THREW');
        });
      },
      abort: () => controller.abort(reason),
      release() {
        const own = claim;
        releaseClaim(lease, own, () => claim === own && machine.send('RELEASED'));
      },
      finish() {
        machine.end();
        job.stopped();
      },
    });
    return () => {
      reason = leasesError(
        'MANAGER_LEASE_LOST',
        `Lock ${name} must be released: its singleton job is stopping.`,
      );
      machine.send('STOP');
    };
  }
}

/** Rejecting is the usual way to obey a signal. */
const isAbortError = (error: unknown, signal: AbortSignal): boolean =>
  error === signal.reason || (error as Partial<Error> | null)?.name === 'AbortError';
