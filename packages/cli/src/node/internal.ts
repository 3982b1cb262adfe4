/** @packageDocumentation For the commands of this repository. It may change with each release. */
export { matrixText } from './commands/paths.ts';
export { type MakeCommand, processContext } from './context.ts';
export { operatorCommands } from './program.ts';
export { runCommands, runProcess } from './run-commands.ts';
export { chosenFrom, integer, integers, usageError, words } from './usage.ts';
