/** Answers what other nodes and clients ask about this node and its data, in messages of their own types. */
import type { Clock } from '@cluster/core';
import { encodeNodeHealth, type NodeHealth } from './health/cluster-status.ts';
import { encodeMatrix } from './health/path-wire.ts';
import { controlTypeIds } from './messaging/messages.ts';
import { identityOf } from './messaging/writer-wire.ts';
import { type ReadRows, RowStreams } from './queries/row-streams.ts';
import type { PathMatrix } from './types.ts';
import type { Runtime } from './runtime.ts';

/** What the answers are made from. */
export interface AnswerSources {
  readonly nodeId: string;
  readonly clock: Clock;
  readonly paths: () => Promise<PathMatrix>;
  readonly rows: ReadRows;
  readonly health: () => Promise<NodeHealth>;
}

/** @returns the results that others read from this node, to be closed with it. */
export function answerOthers({ components, guard }: Runtime, sources: AnswerSources): RowStreams {
  const { messenger } = components;
  const { clock, health, nodeId, paths, rows } = sources;
  const streams = new RowStreams(clock, nodeId, rows);
  /** The answer asks every node, so all who wait for one get the same. */
  let survey: Promise<Uint8Array> | null = null;
  messenger.handle(controlTypeIds.pathMatrix, ['client'], async (_bytes, context) => {
    const refusal = guard.refusal(context, { to: 'metadata' });
    if (refusal !== null) throw refusal;
    survey ??= paths()
      .then(encodeMatrix)
      .finally(() => (survey = null));
    return survey;
  });
  messenger.handle(controlTypeIds.rows, ['node', 'client'], async (bytes, context) => {
    const refusal = guard.refusalOfQuery(context, 'read');
    if (refusal !== null) throw refusal;
    return streams.answer(bytes, identityOf(context.role, context.from));
  });
  messenger.handle(controlTypeIds.nodeHealth, ['node'], async () => encodeNodeHealth(await health()));
  return streams;
}
