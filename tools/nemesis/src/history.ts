/** @packageDocumentation Client histories of a key-value store, their text format and their checker: nothing here starts a process. */
export {
  checkHistory,
  type HistoryBounds,
  type HistoryVerdict,
  type Violation,
} from './checker/check-history.ts';
export { checkRegister, type SearchBounds, type Verdict } from './checker/linearizability.ts';
export {
  type Anomaly,
  type AnomalyName,
  checkListAppend,
  type ListAppendVerdict,
} from './checker/list-append.ts';
export {
  formatOperation,
  type Operation,
  type OperationKind,
  type OperationStatus,
  parseHistory,
  type Value,
} from './history/operation.ts';
export { type HistoryReport, objectionsTo, reportOn } from './history/report.ts';
export { parseTransactions, type Step, type Transaction } from './history/transaction.ts';
