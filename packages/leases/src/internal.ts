/** @packageDocumentation Internals, for tests and tools. They may change in any release. */
export { leaseCalls } from './named/leases.ts';
export { readLine } from './named/lines.ts';
export { serveRecords } from './store/member-store.ts';
export { coordinationCodecHash, decodeQuestion, type StoreQuestion } from './store/wire.ts';
