/** Explains a routing decision, as data and as a line of text. */
import type { StrategyName } from '../config.ts';

/** Why an endpoint was picked: by the strategy, as a probe after an ejection, or in panic mode because none is healthy. */
export type RouteReason = 'strategy' | 'probe' | 'panic';

/** What a node would cost for a statement, in parts. Only their sum matters. */
export interface CostTerms {
  /** How long the query would wait there, relative to the usual wait: below 0 while the node is less busy than usual. */
  readonly waitMs: number;
  readonly runMs: number;
  /** Keeps the requests of all routers spread over the nodes, and at near ones. */
  readonly spreadingMs: number;
}

/** Why a node would get a query now. */
export interface Explanation {
  readonly nodeId: string;
  /** The strategy; `learned`: what the statement costs at each node; `strategy`, `probe` or `panic` where there was no choice. */
  readonly by: StrategyName | RouteReason | 'learned';
  /** The candidates, where adaptive knows the statement. */
  readonly nodes: readonly (CostTerms & { readonly nodeId: string })[];
}

const inMs = (ms: number): string => `${Math.abs(ms) < 10 ? Number(ms.toFixed(1)) : Math.round(ms)} ms`;

const reasons: Readonly<Partial<Record<Explanation['by'], string>>> = {
  strategy: 'the only eligible endpoint',
  probe: 'probe after an ejection',
  panic: 'panic mode, no endpoint is healthy',
};

/** Like `n3: 0 ms wait, 210 ms run, 12 ms spreading`. */
export function explanationLine({ nodeId, by, nodes }: Explanation): string {
  const terms = nodes.find((node) => node.nodeId === nodeId);
  if (terms === undefined) return `${nodeId}: ${reasons[by] ?? `chosen by ${by}`}`;
  const { waitMs, runMs, spreadingMs } = terms;
  const line = `${nodeId}: ${inMs(waitMs)} wait, ${inMs(runMs)} run, ${inMs(spreadingMs)} spreading`;
  return by === 'learned' ? line : `${line} (not decisive yet: chosen by ${by})`;
}
