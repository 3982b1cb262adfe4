/** The report on a run, derived only from what its clients recorded. */
import { checkHistory, type HistoryBounds, type HistoryVerdict } from '../checker/check-history.ts';
import { type Anomaly, checkListAppend } from '../checker/list-append.ts';
import { type CounterLine, isExact } from './counter.ts';
import { type EvidenceReport, reportEvidence } from './evidence.ts';
import { countLostWrites, isAcknowledgedWrite, longestGapMs, longestInterruptionMs } from './measures.ts';
import { type Operation, parseHistory } from './operation.ts';
import { isTransactionHistory, parseTransactions } from './transaction.ts';

export interface HistoryReport extends HistoryVerdict {
  /** For transactions: strictly serializable. Null: unknown. */
  readonly linearizable: boolean | null;
  readonly operations: number;
  readonly acknowledgedWrites: number;
  readonly unknownOutcomes: number;
  readonly acknowledgedWritesLost: number;
  readonly interruptionMs: number | null;
  readonly counters: number;
  /** Counters that are not exact. */
  readonly countersWrong: readonly CounterLine[];
  /** Only in a history of transactions. */
  readonly anomalies?: readonly Anomaly[];
  /** Null without evidence. */
  readonly evidence: EvidenceReport | null;
}

export interface ReportOptions extends HistoryBounds {
  /** The text of the evidence that nodes and clients recorded. */
  readonly evidence?: string | null;
}

/** @throws ClusterError `NEMESIS_HISTORY_INVALID` */
export function reportOn(
  history: string,
  counters: string | null = null,
  { evidence = null, ...bounds }: ReportOptions = {},
): HistoryReport {
  if (isTransactionHistory(history)) return reportOnTransactions(history);
  const operations: readonly Operation[] = parseHistory(history);
  const verdict = checkHistory(operations, bounds);
  const lines = (counters ?? '').split('\n').filter((line) => line !== '');
  const counted = lines.map((line) => JSON.parse(line) as CounterLine);
  return {
    ...verdict,
    linearizable: verdict.verdict === 'unknown' ? null : verdict.verdict === 'linearizable',
    operations: operations.length,
    acknowledgedWrites: operations.filter(isAcknowledgedWrite).length,
    unknownOutcomes: operations.filter(({ status }) => status === 'info').length,
    acknowledgedWritesLost: countLostWrites(operations),
    interruptionMs: longestInterruptionMs(operations),
    counters: counted.length,
    countersWrong: counted.filter((line) => !isExact(line)),
    evidence: evidence === null ? null : reportEvidence(evidence),
  };
}

function reportOnTransactions(history: string): HistoryReport {
  const transactions = parseTransactions(history);
  const { anomalies, keys, lostAppends } = checkListAppend(transactions);
  const writes = transactions.filter(({ steps }) => steps.some(([kind]) => kind === 'append'));
  const acknowledged = writes.filter(({ status }) => status === 'ok');
  return {
    verdict: anomalies.length === 0 ? 'linearizable' : 'violation',
    linearizable: anomalies.length === 0,
    anomalies,
    keys,
    steps: 0,
    violations: [],
    unknownKeys: [],
    operations: transactions.length,
    acknowledgedWrites: acknowledged.length,
    unknownOutcomes: writes.filter(({ status }) => status === 'info').length,
    acknowledgedWritesLost: lostAppends,
    interruptionMs: longestGapMs(acknowledged),
    counters: 0,
    countersWrong: [],
    evidence: null,
  };
}

/** Descriptions of the history's violations; empty if there are none. */
export function objectionsTo(report: HistoryReport): string[] {
  const objections = report.violations.map(
    ({ key, operation, states }) =>
      `not linearizable: no order of the operations on ${JSON.stringify(key)} explains ${JSON.stringify(operation)}; the register could have held ${states.map((state) => JSON.stringify(state)).join(' or ') || 'no such value, ever'}`,
  );
  for (const { name, example } of report.anomalies ?? [])
    objections.push(`not strictly serializable: ${name}: ${example}`);
  if (report.unknownKeys.length > 0)
    objections.push(
      `linearizability is unknown: the search limit was reached for ${report.unknownKeys.length} of ${report.keys} keys`,
    );
  if (report.acknowledgedWritesLost > 0)
    objections.push(`${report.acknowledgedWritesLost} acknowledged writes were lost`);
  for (const { counter, acknowledged, unknown, mismatches, final } of report.countersWrong)
    objections.push(
      `${counter} came to ${String(final)}: ${acknowledged} counts were acknowledged, ${unknown} are unknown, ${mismatches} answers were out of order`,
    );
  objections.push(...(report.evidence?.objections ?? []));
  return objections;
}
