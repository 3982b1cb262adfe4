/** Runs `watch.machine.ts`: reads a page from whichever node serves it. A reader stays with its node from one cursor to the next. */
import {
  type Clock,
  type ClusterError,
  Driver,
  type Logger,
  type TimerHandle,
  type Tracer,
} from '@cluster/core';
import { LazySignal, onAbort } from '@cluster/core/support';
import { asClusterError, managerError } from '../../base/errors.ts';
import { emptyPage, type Page, type ReadPage, type Topic } from './pages.ts';
import { WatchCore, type WatchEffect, type WatchInput } from './watch-core.ts';

export interface ReadersOptions {
  readonly nodeId: string;
  readonly clock: Clock;
  readonly logger: Logger | undefined;
  readonly tracer?: Tracer | undefined;
  /** The nodes that may serve a group, best first. */
  readonly sources: (group: number | null) => readonly string[];
  readonly request: (to: string, ...read: Parameters<ReadPage>) => Promise<Page>;
}

/** A reader that no watcher has asked for its next page closes after one to two such periods. */
const idleMs = 1000;
/** Watchers wait without a limit, so a longer outage is logged. */
const warnAfterMs = 30_000;

/** Every node would respond alike, or must not be bypassed. */
const refusals: ReadonlySet<string> = new Set([
  'MANAGER_RIGHT_MISSING',
  'MANAGER_WATCH_NOT_ENABLED',
  'MANAGER_WATCH_REFUSED',
]);
/** Another node may serve the request, but this one never will. */
const lastingFailures: ReadonlySet<string> = new Set([
  'MANAGER_GROUP_UNAVAILABLE',
  'MANAGER_WATCH_UNSUPPORTED',
  'MANAGER_WATCH_FAILED',
  'TRANSPORT_CERTIFICATE_REVOKED',
]);

interface Demand {
  readonly from: string | null;
  readonly sinceMs: number;
  readonly ended: LazySignal;
  readonly resolve: (page: Page) => void;
  readonly reject: (error: unknown) => void;
}

interface Reader {
  readonly id: string;
  readonly topic: Topic;
  /** Null while it looks for one. */
  source: string | null;
  /** The page that watchers wait for; null while the reader is idle. */
  demand: Demand | null;
  /** The nodes that have failed in this round. */
  readonly failed: Map<string, ClusterError>;
  error: ClusterError | null;
  rounds: number;
  idleSinceMs: number;
}

const positionOf = ({ key }: Topic, from: string | null): string => `${key}${from}`;

export class Readers {
  readonly #options: ReadersOptions;
  readonly #core = new WatchCore();
  readonly #driver: Driver<WatchInput, WatchEffect>;
  readonly #readers = new Map<string, Reader>();
  /** By topic and the cursor of their last page. */
  readonly #idle = new Map<string, Reader>();
  /** The groups whose current outage has been logged. */
  readonly #warned = new Set<Topic['group']>();
  #timer: TimerHandle | null = null;
  #opened = 0;
  #stopped: ClusterError | null = null;

  constructor(options: ReadersOptions) {
    this.#options = options;
    const { clock, nodeId, tracer } = options;
    this.#driver = new Driver<WatchInput, WatchEffect>({
      node: nodeId,
      name: 'watch',
      core: this.#core,
      clock,
      tracer,
      view: (changed) => this.#core.view(changed),
      execute: (effect) => this.#execute(effect),
      onBug: (error) => this.stop(asClusterError(error)),
    });
  }

  /** Retries until a node responds. It rejects with the last failure when the signal aborts, or resolves to no items if there was none. */
  readonly read: ReadPage = (topic, from, signal) => {
    if (this.#stopped !== null) return Promise.reject(this.#stopped);
    if (signal.aborted) return Promise.resolve(emptyPage);
    const position = positionOf(topic, from);
    const idle = this.#idle.get(position);
    this.#idle.delete(position);
    const reader = idle ?? this.#create(topic);
    return new Promise((resolve, reject) => {
      const unfollow = onAbort(signal, () => this.#driver.dispatch({ type: 'ABANDONED', reader: reader.id }));
      reader.demand = {
        from,
        sinceMs: this.#options.clock.nowMs(),
        ended: new LazySignal(),
        resolve: (page) => (unfollow(), resolve(page)),
        reject: (error) => (unfollow(), reject(error)),
      };
      if (idle === undefined) this.#driver.dispatch({ type: 'OPENED', reader: reader.id });
      else this.#request(reader);
    });
  };

  stop(reason: ClusterError): void {
    this.#stopped ??= reason;
    this.#driver.stop();
    this.#timer?.cancel();
    for (const reader of this.#readers.values()) this.#end(reader, reason);
    this.#readers.clear();
    this.#idle.clear();
  }

  #create(topic: Topic): Reader {
    const id = `${topic.group ?? 'default'}.${++this.#opened}`;
    const round = { failed: new Map<string, ClusterError>(), error: null, rounds: 0 };
    const reader = { id, topic, source: null, demand: null, idleSinceMs: 0, ...round };
    this.#readers.set(id, reader);
    return reader;
  }

  #execute(effect: WatchEffect): void {
    const reader = this.#readers.get(effect.reader);
    if (reader === undefined) return;
    switch (effect.type) {
      case 'listSources':
        return this.#listSources(reader);
      case 'readFrom':
        reader.source = effect.source;
        return this.#request(reader);
      case 'startRound':
        reader.failed.clear();
        reader.rounds++;
        return this.#warnIfStuck(reader);
      case 'failWatchers':
        return this.#end(reader, reader.error ?? noSource());
      case 'release':
        this.#end(reader, reader.error);
        this.#readers.delete(reader.id);
        return this.#driver.dispatch({ type: 'RELEASED', reader: reader.id });
    }
  }

  #listSources(reader: Reader): void {
    const { failed, id, rounds, topic } = reader;
    const untried = this.#options.sources(topic.group).filter((node) => !failed.has(node));
    const errors = [...failed.values()];
    const transient = errors.findLast(({ code }) => !lastingFailures.has(code));
    reader.error = transient ?? errors.find(({ code }) => code === 'MANAGER_WATCH_FAILED') ?? reader.error;
    // An idle reader has no watcher to fail, and may still be asked for its next page.
    const mayRetry = reader.demand === null || (!topic.isForClient && (failed.size === 0 || !!transient));
    this.#driver.dispatch({ type: 'SOURCES_LISTED', reader: id, untried, mayRetry, rounds });
  }

  #warnIfStuck({ demand, error, topic: { group } }: Reader): void {
    const { clock, logger } = this.#options;
    if (demand === null || clock.nowMs() - demand.sinceMs < warnAfterMs || this.#warned.has(group)) return;
    this.#warned.add(group);
    logger?.log('warn', 'no node serves a watch; retrying', { group, code: (error ?? noSource()).code });
  }

  #request(reader: Reader): void {
    const { demand, source, topic } = reader;
    if (demand === null || source === null) return;
    this.#options.request(source, topic, demand.from, demand.ended).then(
      (page) => reader.demand === demand && this.#received(reader, source, demand, page),
      (error: unknown) => reader.demand === demand && this.#failed(reader, source, asClusterError(error)),
    );
  }

  #received(reader: Reader, source: string, { from, resolve }: Demand, page: Page): void {
    const last = page.items.at(-1);
    if (last !== undefined || !page.isLagging) {
      reader.demand = null;
      reader.rounds = 0;
      this.#warned.delete(reader.topic.group);
      resolve(page.isLagging ? { items: page.items, isLagging: false } : page);
      this.#park(reader, positionOf(reader.topic, last?.cursor ?? from));
    }
    if (page.isLagging) {
      const error = managerError(
        'MANAGER_REPLICA_BEHIND',
        `The replica on ${source} lags behind the leader.`,
      );
      return this.#failed(reader, source, error, 'SOURCE_LAGGING');
    }
    reader.failed.clear();
    reader.error = null;
    const synced = last?.synced ?? true;
    if (this.#core.state(reader.id) !== (synced ? 'following' : 'copying'))
      this.#driver.dispatch({ type: 'PAGE_READ', reader: reader.id, synced });
  }

  #failed(reader: Reader, source: string, error: ClusterError, type = eventOf(error)): void {
    reader.source = null;
    reader.failed.set(source, (reader.error = error));
    this.#driver.dispatchWith({ type, reader: reader.id }, { nodeId: source, error });
  }

  #park(reader: Reader, position: string): void {
    const { clock } = this.#options;
    if (this.#idle.has(position)) return this.#driver.dispatch({ type: 'ABANDONED', reader: reader.id });
    reader.idleSinceMs = clock.nowMs();
    this.#idle.set(position, reader);
    this.#timer ??= clock.setTimer(idleMs, this.#sweep);
  }

  readonly #sweep = (): void => {
    const { clock } = this.#options;
    for (const [position, { id, idleSinceMs }] of this.#idle) {
      if (clock.nowMs() - idleSinceMs < idleMs) break;
      this.#idle.delete(position);
      this.#driver.dispatch({ type: 'ABANDONED', reader: id });
    }
    this.#timer = this.#idle.size === 0 ? null : clock.setTimer(idleMs, this.#sweep);
  };

  #end(reader: Reader, error: ClusterError | null): void {
    const { demand } = reader;
    reader.demand = null;
    demand?.ended.abort();
    if (error === null) demand?.resolve(emptyPage);
    else demand?.reject(error);
  }
}

const noSource = (): ClusterError =>
  managerError('MANAGER_NO_ENDPOINT', 'No replica of the database is known.');

function eventOf({
  code,
}: ClusterError): 'REFUSED' | 'SOURCE_FAILED' | 'SOURCE_LAGGING' | 'SOURCE_UNSUPPORTED' {
  if (refusals.has(code)) return 'REFUSED';
  return code === 'MANAGER_WATCH_UNSUPPORTED' ? 'SOURCE_UNSUPPORTED' : 'SOURCE_FAILED';
}
