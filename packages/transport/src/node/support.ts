/** @packageDocumentation What the other @cluster packages and the tools use on Node. It is not public API, and may change in any release. */
export { checkCredentials } from './credentials.ts';
export { nodeDeflate } from './deflate.ts';
export { developmentIdentity } from './development-ca.ts';
export type { StartOptions } from './start.ts';
export { TlsStreams } from './tls-streams.ts';
