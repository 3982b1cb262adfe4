/** @packageDocumentation The `cluster` command as a function. */
export type { Context } from '@cluster/cli';
export { processContext } from '@cluster/cli/internal';
export { runCli } from './program.ts';
