/**
 * @packageDocumentation What worker threads use: errors, plain data and seeded random numbers. The main entry also loads xstate and zod,
 * and each thread has a copy of what it loads.
 */
export { assert, ClusterError, describeError } from './errors.ts';
export { decodeMsgpack } from './msgpack-decode.ts';
export { scanMsgpack } from './msgpack-scan.ts';
export { packPlain, stringifyPlain, unpackPlain } from './plain.ts';
export { Prng } from './prng.ts';
