/** The words in codes, events, metrics and types that differ from the standard terms. */
import { type Page, tableOf } from './page.ts';

/** A word in codes, events, metrics and types; an example; and its standard term. */
const words = [
  ['authority', '`createAuthority()`, `authority_expires_seconds`', 'certificate authority (CA)'],
  ['bar', '`removeNode(id, { bar: true })`', 'revoke the certificates of a node'],
  ['circle', '`MANAGER_SESSION_CIRCLE`', 'call cycle, deadlock'],
  ['copy', '`CopyDiffers`, the health check `copies`', 'replica; for a session, its backup replica'],
  ['cut', '`cutLog()`', 'truncate'],
  ['cut short', '`LeaveCutShort`', 'timed out'],
  ['damaged', '`RAFT_LOG_DAMAGED`', 'corrupt'],
  ['held (data)', '`MANAGER_DATA_HELD`', 'locked by a transaction'],
  [
    'held (replica)',
    '`is held before entry`',
    '[stopped before a bad entry](../guides/concepts.md#shards); no lock is involved',
  ],
  ['image', '`RecordsImage`', 'snapshot'],
  ['lease', '`HeldLease`, `MANAGER_LEASE_TIMEOUT`', 'distributed lock'],
  ['life', '`MANAGER_LIFE_LOST`', 'node lease'],
  ['log', 'the health check `log`, `LogFailed`', 'Raft group, Raft log'],
  ['name', '`NameLost`', 'node ID'],
  ['steward', 'the control store record `steward`', 'lease controller'],
  ['records', '`MANAGER_RECORDS_UNAVAILABLE`', 'control store'],
  ['rehearse', '`transactions.rehearse`', 'dry run'],
  ['right', '`MANAGER_RIGHT_MISSING`', 'permission'],
  [
    'roster',
    '`RosterChanged`, `quorum.rosterFloor`',
    'Raft configuration; the members that count towards partition quorum',
  ],
  ['settled', '`TransactionSettled`', 'an in-doubt transaction was resolved'],
  ['stood down', '`StoodDown`', 'gave up its resources on the minority side of a partition'],
  [
    'storage',
    'the health check `storage`, `StorageReplaced`',
    'a data directory, with an identity that reveals a wipe or rollback',
  ],
  ['stranger', 'the health check `strangers`, `StrangerHeard`', 'node from a different cluster'],
  ['taken in', '`StorageTakenIn`', 'readmitted as a voter'],
  ['world', '`pnpm sim <world>`', 'simulation scenario'],
] as const;

export const glossaryPage: Page = {
  file: 'glossary.md',
  title: 'Glossary',
  about: 'the standard terms for the words in codes, events and metrics',
  text: `[Concepts](../guides/concepts.md) explains the terms of this manual. Some codes, events, metrics and types use these other words.

${tableOf(['word', 'example', 'standard term'], words)}`,
  entries: [],
};
