/** @packageDocumentation Deprecated: import these names from `@cluster/transactions/database`. */
export { mainParticipant } from './ports/participant.ts';
export { partName } from './participant/participation-core.ts';
export { givenName, withNumbers } from './sql/sql-text.ts';
export { checkedValue, isSqlValue, pathOf, sqlValueTypes } from './sql/sql-values.ts';
export { sqlTokens } from './sql/sql-tokens.ts';
export { withRowsAs } from './sql/sql.ts';
