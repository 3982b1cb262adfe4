/** Turns a storage engine that serves reads into a `Database`. `EngineStateMachine` replicates it, and this file translates requests. */
import { argumentError, CallChecks, rules, signalFor } from '@cluster/core/support';
import {
  type EngineBatch,
  type EngineOptions,
  EngineStateMachine,
  type SnapshotRecord,
  type StorageEngine,
} from '@cluster/raft/node';
import { packResults } from '@cluster/raft/node/support';
import type { Database, DatabaseRules, QueryRows } from '@cluster/transactions';
import { forwardingSignal, takesSignal } from '../base/takes-signal.ts';
import type { Classifier } from '../data/queries/statement.ts';
import {
  completeResult,
  EngineCodec,
  type EngineRequest,
  type EngineResult,
  requestOf,
} from './engine-codec.ts';

/** A storage engine whose commands are the writes of `query()`, and which serves its reads. */
export interface QueryEngine<Record extends SnapshotRecord = SnapshotRecord> extends StorageEngine<
  Record,
  EngineRequest,
  EngineResult
> {
  /** Reads committed data. An error reaches the caller with its `code`. @param signal aborts when the caller has cancelled. */
  read(request: EngineRequest, signal: AbortSignal): QueryRows | PromiseLike<QueryRows>;
}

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
      await stateMachine.read((engine) => engine.read(requestOf(statement, params), signal)),
    );
    return { columns, rows };
  };
  return {
    stateMachine,
    logDir: stateMachine.logDir,
    rules: versionsOf(stateMachine),
    released: () => stateMachine.close(),
    ...classifierOf(classify),
    // oxlint-disable-next-line typescript/unbound-method -- it is inspected, not called
    read: forwardingSignal(read, () => typeof opened?.read !== 'function' || takesSignal(opened.read, 2)),
    encodeWrite: (statement, params) => codec.encodeCommand(statement, params),
    decodeResult: (bytes) => codec.decodeResult(bytes),
  };
}

/** Version 1 (0.11) packs results. It changes no command, so each start can begin at 0. */
function versionsOf(stateMachine: EngineStateMachine): DatabaseRules {
  let current = 0;
  return {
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
    const kind: unknown = classify(requestOf(statement, params));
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
): Promise<StorageEngine & Pick<QueryEngine, 'read'>> {
  try {
    calls.check('open', { result: engine });
  } catch (error) {
    await engine?.close?.();
    throw error;
  }
  return {
    apply: (batch) => engine.apply(decodeBatch(batch, codec)),
    read: (request, signal) => engine.read(request, signal),
    metadata: () => engine.metadata(),
    snapshot: (signal) => engine.snapshot(signalFor(engine, 'snapshot', 1, signal)),
    install: (batches, signal) => engine.install(batches, signalFor(engine, 'install', 2, signal)),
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
