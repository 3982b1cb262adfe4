/** @packageDocumentation The `cluster` command as a function. */
export { type Context, processContext } from '@cluster/cli/internal';
export { runCli } from './program.ts';
