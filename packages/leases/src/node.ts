/** @packageDocumentation The HTTP(S) client for etcd. */
export { etcdHttps, type EtcdHttps, type EtcdHttpsOptions, type EtcdTls } from './node/etcd-https.ts';
