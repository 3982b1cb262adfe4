/** @packageDocumentation The subcommands of `cluster-lab`, for embedding in another command line. */
export type { CommandContext } from './node/command-context.ts';
export { embedModules, type ModuleResolution } from './node/embed-modules.ts';
export { labCommand } from './node/lab-command.ts';
export { stepCommand } from './node/step-command.ts';
export { type PageSource, pageDataMarker } from './node/write-page.ts';
