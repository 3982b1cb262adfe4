/** @packageDocumentation Internals, for tests and tools. They may change in any release. */
export { countAnswers, requestsIn } from './calls/batched-calls.ts';
export { type AnswerEpochs, CallNumbers } from './calls/call-numbers.ts';
export { eventsCaller } from './limits.ts';
export { CopyMessage, decodeCopies } from './serving/backup-wire.ts';
export { decodeFailure, decodeSessionRequest } from './wire/call-wire.ts';
export { decodeEventPage } from './wire/event-history.ts';
