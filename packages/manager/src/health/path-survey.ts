/** Collects the path measurements of every node. */
import type { CallOptions } from '@cluster/core';
import type { PathsPort } from './ports.ts';
import type { MeasuredPath, PathMatrix } from '../types.ts';
import { pathMatrix } from './path-matrix.ts';

const timeoutMsDefault = 2000;

export interface PathSurvey {
  readonly nodeId: string;
  /** All live nodes, including this one. */
  readonly nodes: readonly string[];
  readonly paths: PathsPort;
}

/** A node that does not answer in time is listed as silent. */
export async function surveyPaths(
  { nodeId, nodes, paths }: PathSurvey,
  { timeoutMs = timeoutMsDefault, signal }: CallOptions,
): Promise<PathMatrix> {
  const ask = async (node: string): Promise<readonly MeasuredPath[] | null> => {
    try {
      return node === nodeId ? paths.measured() : await paths.ask(node, { timeoutMs, signal });
    } catch {
      return null;
    }
  };
  const rows = await Promise.all(nodes.map(async (node) => [node, await ask(node)] as const));
  return pathMatrix(new Map(rows));
}
