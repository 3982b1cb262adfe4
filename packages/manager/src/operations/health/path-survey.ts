/** Collects the path measurements of every node. */
import type { CallOptions } from '@cluster/core';
import type { PathsPort } from './ports.ts';
import type { MeasuredPath, PathMatrix } from '../../base/types.ts';
import { pathMatrix } from './path-matrix.ts';
import { type Pace, surveyTimeoutMs } from './survey-pace.ts';

export interface PathSurvey {
  readonly nodeId: string;
  /** All live nodes, including this one. */
  readonly nodes: readonly string[];
  readonly paths: PathsPort;
  readonly pace: Pace;
}

/** A node that does not answer in time is listed as silent. */
export async function surveyPaths(
  { nodeId, nodes, paths, pace }: PathSurvey,
  { timeoutMs = surveyTimeoutMs(nodes.length), signal }: CallOptions,
): Promise<PathMatrix> {
  const ask = async (node: string): Promise<readonly MeasuredPath[] | null> => {
    try {
      return node === nodeId ? paths.measured() : await pace(() => paths.ask(node, { timeoutMs, signal }));
    } catch {
      return null;
    }
  };
  const rows = await Promise.all(nodes.map(async (node) => [node, await ask(node)] as const));
  return pathMatrix(new Map(rows));
}
