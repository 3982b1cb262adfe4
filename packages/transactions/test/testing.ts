/** Test helpers for the packages that depend on this one. Not published. */
export { Bank, BankCluster, codeOf, era } from './bank.ts';
export { KvDatabase } from './kv-database.ts';
