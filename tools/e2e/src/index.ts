/** @packageDocumentation Rehearsals of what operators do with a cluster. The tests of the installed packages are in `test`. */
export { rehearsalNames, runRehearsals } from './rehearsal/rehearse.ts';
