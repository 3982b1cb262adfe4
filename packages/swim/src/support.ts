/** @packageDocumentation What the other @cluster packages use. It is not public API, and may change in any release. */
export { parseSwimConfig, swimConfigSchema } from './config.ts';
export { parseQuorumConfig, quorumConfigSchema } from './quorum/config.ts';
export { diskIncarnations, diskKeys, diskPeers } from './stores.ts';
