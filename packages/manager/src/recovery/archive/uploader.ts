/** Runs `archive.machine.ts` at a node with the `backups` setting. Its events carry no data and no error text, so traces have neither. */
import { Driver, MachineCore, type MachineEffect } from '@cluster/core';
import { describeError } from '@cluster/core/support';
import { Deadline } from '../../base/deadline.ts';
import { type ArchiveEvent, archiveMachine } from './archive.machine.ts';
import type { ArchiveStore } from './store.ts';
import { timedStore } from './timed-store.ts';
import { type UploadOptions, UploadSession } from './upload-session.ts';

/** A restorable point that is one cut. */
export interface RestorablePoint {
  /** Null, like the time, for a cluster without a write. */
  readonly id: string | null;
  readonly timeMs: number | null;
  /** The last monotonic time at which it had every acknowledged write. */
  readonly currentAtMs: number;
}

export interface UploaderOptions extends UploadOptions {
  readonly store: ArchiveStore;
  /** The ID of the newest point that this node has heard of. */
  readonly announced: () => string | null;
  /** Called after each round, also a failed one. */
  readonly onRound: (point: RestorablePoint | null) => void;
  readonly onBug: (error: unknown) => void;
}

interface Term {
  readonly timeline: string;
  readonly session: UploadSession;
  readonly abort: AbortController;
  readonly failures: Map<Failure, string>;
}

type Failure = Extract<ArchiveEvent['type'], `${string}_FAILED`>;

const warnings: Readonly<Record<Failure, string>> = {
  ROUND_FAILED: 'cannot archive the Raft log; retrying',
  BASE_FAILED: 'cannot upload a base backup; retrying',
  PRUNE_FAILED: 'cannot delete expired backups',
};
/** How long a node that leaves waits for its last round. */
const lastRoundMs = 2000;

export class Uploader {
  readonly #options: UploaderOptions;
  readonly #core: MachineCore<typeof archiveMachine>;
  readonly #driver: Driver<ArchiveEvent, MachineEffect<typeof archiveMachine>>;
  #term: Term | null = null;
  /** When the last round began, and how many have. */
  #round = { atMs: 0, number: 0 };
  #lastRound: { readonly after: number; readonly done: (isArchived?: true) => void } | null = null;

  constructor(options: UploaderOptions) {
    this.#options = options;
    const { context, onBug, settings } = options;
    this.#core = new MachineCore(archiveMachine, { everyMs: settings.everyMs });
    this.#driver = new Driver({
      node: context.nodeId,
      name: 'archive',
      completions: {
        RESUMED: ['resume'],
        COLLECTED: ['collect'],
        UPLOADED: ['uploadIncrement'],
        BASE_UPLOADED: ['uploadBase'],
        PRUNED: ['prune'],
        CHECKED: ['check'],
      },
      core: this.#core,
      clock: context.clock,
      tracer: context.tracer,
      onBug,
      view: () => ({ archive: this.#core.state || 'standby' }),
      execute: ({ type }) => {
        if (this.#term !== null) this.#execute(type, this.#term);
      },
    });
  }

  get positions(): UploadSession['positions'] {
    return this.#term?.session.positions ?? null;
  }

  get isIncomplete(): boolean {
    return this.#term?.session.isIncomplete === true;
  }

  /** Why the archive is not current, or cannot be pruned. */
  get problem(): string | null {
    if (this.#term === null) return null;
    const { failures, session } = this.#term;
    const mebibytes = Math.floor((session.baseBytes ?? 0) / 2 ** 20);
    const noBase = `No point is restorable until a base backup is complete: ${mebibytes} MiB are uploaded.`;
    return (
      failures.get('ROUND_FAILED') ??
      session.problem ??
      failures.get('BASE_FAILED') ??
      (session.end?.name.base === null ? noBase : (failures.get('PRUNE_FAILED') ?? null))
    );
  }

  /** @param timeline the log ID of the main group while this node is to upload; otherwise null. */
  lead(timeline: string | null): void {
    if (timeline === (this.#term?.timeline ?? null)) return;
    if (this.#term !== null) {
      this.#end();
      this.#driver.dispatch({ type: 'DEPOSED' });
    }
    if (timeline === null) return;
    const { context, store } = this.#options;
    const abort = new AbortController();
    const pause = (): Promise<void> => new Deadline(context.clock, 1, abort.signal).sleep(1);
    const place = { store: timedStore(store, context.clock), timeline, signal: abort.signal, pause };
    this.#term = { timeline, abort, session: new UploadSession(this.#options, place), failures: new Map() };
    this.#driver.dispatch({ type: 'ELECTED' });
  }

  /** Archives the writes so far, unless the store is failing or slow. Never rejects. */
  async flush(timeoutMs: number): Promise<void> {
    if (this.#term === null) return;
    const { clock, logger } = this.#options.context;
    const last = { isArchived: false };
    if (!this.#term.failures.has('ROUND_FAILED'))
      await new Deadline(clock, timeoutMs, undefined).sleep(lastRoundMs, (wake) => {
        const done = (isArchived = false): void => {
          last.isArchived = isArchived;
          wake();
        };
        this.#lastRound = { after: this.#round.number, done };
        this.#driver.dispatch({ type: 'ROUND_DUE' });
        return () => (this.#lastRound = null);
      });
    if (!last.isArchived)
      logger.log('warn', 'leaving before the last writes are archived; the next leader will upload them');
  }

  stop(): void {
    this.#end();
    this.#driver.stop();
  }

  #end(): void {
    this.#term?.abort.abort();
    this.#term = null;
    this.#lastRound?.done();
  }

  #execute(effect: MachineEffect<typeof archiveMachine>['type'], term: Term): void {
    const { announced, context, onBug } = this.#options;
    const { session } = term;
    if (effect === 'resume')
      this.#run(term, session.resume(announced()), 'ROUND_FAILED', () => ({ type: 'RESUMED' }));
    else if (effect === 'collect') {
      this.#round = { atMs: context.clock.nowMs(), number: this.#round.number + 1 };
      this.#run(term, session.collect(), 'ROUND_FAILED', (isNew) => ({
        type: 'COLLECTED',
        isNew,
        isOneCut: session.problem === null,
      }));
    } else if (effect === 'uploadIncrement')
      this.#run(term, session.uploadIncrement(), 'ROUND_FAILED', (namesNewBase) => ({
        type: 'UPLOADED',
        namesNewBase,
      }));
    else if (effect === 'uploadBase')
      this.#run(term, session.uploadBase(), 'BASE_FAILED', () => ({ type: 'BASE_UPLOADED' }));
    else if (effect === 'prune') this.#run(term, session.prune(), 'PRUNE_FAILED', () => ({ type: 'PRUNED' }));
    else if (effect === 'check')
      session
        .check()
        .then((isIntact) => term === this.#term && this.#driver.dispatch({ type: 'CHECKED', isIntact }))
        .catch(onBug);
  }

  /** Drops the result if the term has ended meanwhile. */
  #run<T>(term: Term, work: Promise<T>, failure: Failure, eventOf: (result: T) => ArchiveEvent): void {
    const { context, onBug, onRound } = this.#options;
    const succeeded = (result: T): void => {
      if (term !== this.#term) return;
      const event = eventOf(result);
      const isMidRound = event.type === 'RESUMED' || (event.type === 'COLLECTED' && event.isNew);
      if (!isMidRound) term.failures.delete(failure);
      this.#driver.dispatch(event);
      if (failure === 'ROUND_FAILED' && !isMidRound) this.#roundDone(term);
    };
    const failed = (cause: unknown): void => {
      if (term !== this.#term) return;
      const error = describeError(cause);
      if (!term.failures.has(failure)) context.logger.log('warn', warnings[failure], { error });
      term.failures.set(failure, error);
      this.#driver.dispatch({ type: failure });
      this.#lastRound?.done();
      onRound(null);
    };
    work.then(succeeded, failed).catch(onBug);
  }

  #roundDone({ session }: Term): void {
    const { head, name } = session.end ?? {};
    const isRestorable = head && name && name.isOneCut && name.base !== null;
    this.#options.onRound(
      isRestorable ? { id: name.id, timeMs: head.startedMs, currentAtMs: this.#round.atMs } : null,
    );
    const lacksBase = name?.isOneCut === true && name.base === null;
    if (session.isBaseDue && (this.#lastRound === null || lacksBase))
      this.#driver.dispatch({ type: 'BASE_DUE' });
    else if (this.#lastRound === null) return;
    else if (this.#lastRound.after < this.#round.number && !lacksBase) this.#lastRound.done(true);
    else this.#driver.dispatch({ type: 'ROUND_DUE' });
  }
}
