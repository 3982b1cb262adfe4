/** Turns a storage engine that serves reads into a `Database`. `EngineStateMachine` replicates it, and this file translates requests. */
import { setTimeout as sleep } from 'node:timers/promises';
import { argumentError, CallChecks, rules } from '@cluster/core/support';
import {
  type EngineBatch,
  type EngineOptions,
  EngineStateMachine,
  type SnapshotRecord,
  type StorageEngine,
} from '@cluster/raft/node';
import { packResults } from '@cluster/raft/node/support';
import type { Database, DatabaseRules, SqlValue } from '@cluster/transactions';
import { enableWatchSql } from '@cluster/transactions/support';
import { managerError } from '../base/errors.ts';
import { forwardingSignal, takesSignal } from '../base/takes-signal.ts';
import { databaseError, userError } from '../data/queries/database-error.ts';
import type { Classifier } from '../data/queries/statement.ts';
import {
  completeResult,
  EngineCodec,
  type EngineRequest,
  type EngineResult,
  requestOf,
  thrownError,
} from './engine-codec.ts';
import { WatchedEngine, withHistorySeed } from './engine-watch/watched-engine.ts';
import type { QueryEngine } from './query-engine.ts';

/** The options of {@link engineDatabase}. */
export interface EngineDatabaseOptions<Record extends SnapshotRecord = SnapshotRecord> extends EngineOptions<
  QueryEngine<Record>
> {
  /**
   * Runs before the request is routed, also on nodes without a replica. Throw to reject an invalid request before it enters the Raft log.
   */
  readonly classify: (request: EngineRequest) => 'read' | 'write';
}

const calls = new CallChecks('MANAGER_CONFIG_INVALID', {
  arguments: {
    dir: rules.name,
    open: rules.callable,
    classify: rules.callable,
    result: rules.supplied('apply', 'read', 'metadata', 'snapshot', 'install', 'flush', 'close'),
  },
  options: {},
});

/**
 * Creates the `database` of a manager, or of a shard, from a storage engine. The manager opens the engine when it starts, and closes it
 * when it stops.
 *
 * @throws ClusterError `MANAGER_CONFIG_INVALID`
 */
export function engineDatabase<Record extends SnapshotRecord>(
  options: EngineDatabaseOptions<Record>,
): Database & { released(): Promise<void> } {
  const { dir, open, classify } = options ?? {};
  calls.check('engineDatabase', { dir, open, classify });
  const codec = new EngineCodec();
  let opened: QueryEngine | undefined;
  const stateMachine = new EngineStateMachine({
    dir,
    open: async (path) => withEncodedCommands((opened = await open(path)), codec),
  });
  // `decodeBatch` copies what it keeps of a command.
  Object.assign(stateMachine, { sharedCommands: true });
  const read: Database['read'] = async (statement, params, signal) => {
    const { columns, rows } = completeResult(
      await stateMachine
        .read((engine) => engine.read(requestOf(statement, params), signal))
        .catch((error: unknown) => Promise.reject(thrownError(error, databaseError))),
    );
    return { columns, rows };
  };
  const versions = versionsOf(stateMachine);
  const admitWatch = async (params: readonly SqlValue[]): Promise<void> => {
    await stateMachine.read((engine) => engine.watched.admit(params));
    await versions.agreed();
  };
  return {
    stateMachine,
    logDir: stateMachine.logDir,
    rules: versions,
    watch: { read: (request) => stateMachine.read((engine) => engine.watched.read(request)) },
    released: () => stateMachine.close(),
    ...classifierOf(classify),
    // oxlint-disable-next-line typescript/unbound-method -- it is inspected, not called
    read: forwardingSignal(read, () => typeof opened?.read !== 'function' || takesSignal(opened.read, 2)),
    admitWrite: (statement, params) => (statement === enableWatchSql ? admitWatch(params) : undefined),
    encodeWrite: (statement, params) => {
      if (statement !== enableWatchSql) return codec.encodeCommand(statement, params);
      if (versions.current() >= 1) return codec.encodeCommand(statement, withHistorySeed(params));
      throw managerError('MANAGER_WATCH_UNSUPPORTED', 'enableWatch() needs 0.11 on every replica.');
    },
    decodeResult: (bytes) => codec.decodeResult(bytes),
  };
}

/** The members of a new cluster report their versions within this time. */
const agreement = { polls: 100, pollMs: 20 } as const;

/** Version 1 (0.11) packs results, and adds `enableWatch`. It changes no other command, so each start can begin at 0. */
function versionsOf(stateMachine: EngineStateMachine): DatabaseRules & { agreed(): Promise<void> } {
  let current = 0;
  let isPending = (): boolean => false;
  return {
    watchAgreement: (given) => void (isPending = given),
    agreed: async () => {
      for (let polls = 0; polls < agreement.polls && isPending(); polls++) await sleep(agreement.pollMs);
    },
    newest: 1,
    current: () => current,
    raise: (version) => {
      current = Math.max(current, version);
      if (current >= 1) packResults(stateMachine);
    },
  };
}

/** Adapts an engine's `classify` to that of a `Database`. */
export const classifierOf = (classify: EngineDatabaseOptions['classify']): Classifier => ({
  classify: (statement, params) => {
    let kind: unknown;
    try {
      kind = statement === enableWatchSql ? 'write' : classify(requestOf(statement, params));
    } catch (error) {
      throw thrownError(error, (thrown) => userError('classify()', thrown));
    }
    if (kind === 'read' || kind === 'write') return { readOnly: kind === 'read' };
    throw argumentError(
      'MANAGER_ARGUMENT_INVALID',
      "classify() of this request must be 'read' or 'write'",
      kind,
    );
  },
});

async function withEncodedCommands(
  engine: QueryEngine,
  codec: EngineCodec,
): Promise<StorageEngine & Pick<QueryEngine, 'read'> & { readonly watched: WatchedEngine }> {
  try {
    calls.check('open', { result: engine });
  } catch (error) {
    await engine?.close?.();
    throw error;
  }
  const watched = new WatchedEngine(engine);
  return {
    watched,
    apply: (batch) => watched.apply(decodeBatch(batch, codec)),
    read: (request, signal) => engine.read(request, signal),
    metadata: () => watched.metadata(),
    snapshot: (signal) => watched.snapshot(signal),
    install: (batches, signal) => watched.install(batches, signal),
    flush: () => engine.flush(),
    close: () => engine.close(),
  };
}

/** A command that is not a request is rejected on every replica, and never reaches the engine. */
function decodeBatch(batch: EngineBatch, codec: EngineCodec): EngineBatch<EngineRequest, EngineResult> {
  const decoded = batch.entries.map(({ index, command }) => ({
    index,
    command: codec.decodeCommand(command),
  }));
  const entries = decoded.filter(
    (entry): entry is { index: number; command: EngineRequest } => entry.command !== null,
  );
  const count = entries.length;
  return {
    entries,
    complete: (results) => {
      if (results?.length !== count)
        throw new TypeError(`batch.complete() needs an array of ${count} results`);
      let next = 0;
      return batch.complete(
        decoded.map(({ command }) =>
          codec.encodeResult(
            command === null ? new Error('The command was not encoded by query().') : results[next++],
          ),
        ),
      );
    },
  };
}
