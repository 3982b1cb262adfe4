/** @packageDocumentation What the other @cluster packages use. It is not public API, and may change in any release. */
export type { AdmissionPolicy, PeerProcess, Probe } from './admission.ts';
export { codecHashOf, RecordPacker } from './codec/record-packer.ts';
export { transportConfigSchema } from './config.ts';
export { handlerError, refusalError } from './errors.ts';
export type { Verdict } from './peer/lifecycle/protocol.ts';
export { announcesRelease, outdatedRelease } from './peer/lifecycle/release.ts';
export type { Relay } from './ports.ts';
export { dialPlace } from './staggered-dial.ts';
