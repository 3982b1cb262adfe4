/** The control store in etcd, over connections whose certificates are reloaded like those of the node. */
import type { Logger } from '@cluster/core';
import { systemClock } from '@cluster/core/node';
import { EtcdStore, type LeaseTimings } from '@cluster/leases';
import { etcdHttps, type EtcdTls } from '@cluster/leases/node';
import type { EtcdConfig } from '@cluster/leases/support';
import { CertificateRenewal } from './renewal.ts';
import { hasFiles, loadPem } from './tls.ts';

export async function openEtcdStore(
  config: EtcdConfig,
  clusterName: string,
  timings: LeaseTimings,
  logger: Logger,
): Promise<EtcdStore> {
  const { endpoints, user, password, tls = {} } = config;
  const names = (['ca', 'cert', 'key'] as const).filter((name) => tls[name] !== undefined);
  const load = async (): Promise<EtcdTls> => {
    const pems = names.map(
      async (name) => [name, await loadPem(`coordination.etcd.tls.${name}`, tls[name] ?? '')] as const,
    );
    return Object.fromEntries(await Promise.all(pems));
  };
  const current = await load();
  const http = etcdHttps({ endpoints, tls: current });
  const renewal = new CertificateRenewal({
    what: 'for etcd',
    load,
    current,
    areFiles: hasFiles(tls),
    clock: systemClock,
    logger,
  });
  renewal.start((renewed) => http.renew(renewed));
  const close = (): void => {
    renewal.stop();
    http.close();
  };
  return new EtcdStore({
    http: { ...http, close },
    clock: systemClock,
    timings,
    clusterName,
    login: user === undefined || password === undefined ? undefined : { user, password },
    onProblem: (error) => logger.log('warn', error.line),
  });
}
