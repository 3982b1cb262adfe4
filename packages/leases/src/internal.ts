/** @packageDocumentation Internals, for tests and tools. They may change in any release. */
export { leaseCalls } from './locks/leases.ts';
export { readQueue as readLine } from './locks/lock-queues.ts';
export { OnceKeys, type OnceKeysOptions } from './locks/once-keys.ts';
export { type SingletonRun, Singletons, type SingletonsOptions } from './locks/singletons.ts';
export { onceRecord } from './store/keys.ts';
export { serveRecords } from './store/member-store.ts';
export { coordinationCodecHash, decodeQuestion, type StoreQuestion } from './store/wire.ts';
