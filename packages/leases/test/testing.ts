/** Test helpers for the packages that depend on this one. Not published. */
export { TestCluster } from './cluster.ts';
export { type EtcdCluster, hasEtcd, startEtcd } from './etcd-process.ts';
export { FakeLease } from './fake-lease.ts';
export { storeConformance, type StoreHarness } from './store-conformance.ts';
