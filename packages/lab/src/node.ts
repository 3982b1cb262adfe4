/** @packageDocumentation The subcommands of `cluster-lab`, for the tools of this repository. They may change in any release. */
export { embedModules } from './node/embed-modules.ts';
export { labCommand } from './node/lab-command.ts';
export { stepCommand } from './node/step-command.ts';
export { pageDataMarker } from './node/write-page.ts';
