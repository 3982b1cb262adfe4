/** @packageDocumentation Tests your state machine or database in a cluster of real nodes, under any test runner. */
export { checkConformance } from './check-conformance.ts';
export type { ConformanceFixture, ConformanceReplica, ConformanceWrite } from './fixture.ts';
