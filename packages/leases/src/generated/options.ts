/** Generated from the schemas of the settings by `pnpm diagrams`. */
import type * as z from 'zod';
import type { etcdConfigSchema } from '../config.ts';

type EtcdConfigInputValues = z.input<typeof etcdConfigSchema>;

export type EtcdConfigInput = {
  /** etcd client URLs, such as `https://10.0.0.1:2379`. */
  endpoints: EtcdConfigInputValues['endpoints'];
  /** User name. Required if etcd authentication is enabled. */
  user?: EtcdConfigInputValues['user'];
  /** Password of that user. */
  password?: EtcdConfigInputValues['password'];
  /** PEM text, or paths of PEM files. */
  tls?: {
    /** CA certificate that signed the server certificates. */
    ca?: NonNullable<EtcdConfigInputValues['tls']>['ca'];
    /** Client certificate. */
    cert?: NonNullable<EtcdConfigInputValues['tls']>['cert'];
    /** Private key of the client certificate. */
    key?: NonNullable<EtcdConfigInputValues['tls']>['key'];
  } | undefined;
};
