/** @packageDocumentation The bank workload, for node programs: nothing here starts a process. */
export type { Evidence } from './history/evidence.ts';
export { accounts, branches, firstGroup, openingBalance, statements, total } from './managers/bank.ts';
export { Teller } from './managers/tellers.ts';
