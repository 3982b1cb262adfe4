/** @packageDocumentation Internals, for tests and tools. They may change in any release. */
export { damageBytes, fileDamages } from './disk/damage.ts';
