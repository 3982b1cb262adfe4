/** @packageDocumentation Child processes of the tools: bundling from current or released sources, free ports, and supervision. */
export { bundle, type BundleOptions, type OtherCheckout } from './bundle.ts';
export { freePorts } from './free-ports.ts';
export { historyHas, packagesOf, previousBinding } from './released.ts';
export { type Child, type StartOptions, Supervisor } from './supervisor.ts';
