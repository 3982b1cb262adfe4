/** An ordinary client, which knows all servers and nothing about their failures. */
import { setTimeout as sleep } from 'node:timers/promises';
import { ClusterClient } from '@cluster/manager/node';
import { serveParent } from '@cluster/programs/child';
import { openEtcd, type StoreOptions } from './stores.ts';

export interface Write {
  readonly group: number | undefined;
}

/** The application's timeout of a put to etcd. It equals the default `attemptTimeoutMs` of `ClusterClient`. */
const etcdTimeoutMs = 2000;
/** The default backoff of etcd's `clientv3`. */
const etcdRetryMs = 25;
const value = 'x'.repeat(256);

async function connectOurs({ place, servers }: StoreOptions): Promise<(write: Write) => Promise<unknown>> {
  const nodes = Object.entries(servers).map(([nodeId, address]) => ({ nodeId, address }));
  const client = await ClusterClient.connect({ clusterName: place.clusterName, tls: place.tls, nodes });
  return ({ group }) => client.query('PUT', { params: ['failover', value], ...(group && { group }) });
}

/** As `clientv3`, it takes the servers in turn, and sends no keepalives. The application retries a put that fails or times out. */
async function connectEtcd(options: StoreOptions): Promise<() => Promise<void>> {
  const store = await openEtcd(options, etcdTimeoutMs);
  const servers = Object.keys(options.servers);
  let turn = 0;
  const put = (): Promise<boolean> =>
    new Promise((resolve) =>
      store.put(servers[turn++ % servers.length] as string, 'failover', Buffer.from(value), resolve),
    );
  return async () => {
    while (!(await put())) await sleep(etcdRetryMs);
  };
}

let send: (write: Write) => Promise<unknown>;

serveParent({
  open: async (options: StoreOptions): Promise<void> => {
    send = await (options.kind === 'etcd' ? connectEtcd(options) : connectOurs(options));
  },
  /** Resolves to the time of the acknowledgement, on the clock that all processes of a machine share. */
  write: async (write: Write): Promise<number> => {
    await send(write);
    return performance.timeOrigin + performance.now();
  },
});
