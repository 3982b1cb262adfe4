/** @packageDocumentation Child processes of the tools: bundling from current or released sources, free ports, and supervision. */
export {
  bundle,
  bundleForProject,
  type BundleOptions,
  bundleWithSql,
  sqliteDriver,
  type OtherCheckout,
} from './bundle.ts';
export { etcdMembers } from './etcd.ts';
export { freePorts } from './free-ports.ts';
export { ProcessGroup, type Program } from './process-group.ts';
export { historyHas, packagesOf, previousBinding } from './released.ts';
export { Remote } from './remote.ts';
export { interruptedCode, type RunContext, withRunContext } from './run-context.ts';
export { type Child, hasCommand, type StartOptions, Supervisor } from './supervisor.ts';
