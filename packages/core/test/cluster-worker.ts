/** Starts two node:cluster workers. Each binds a free TCP and UDP port and locks one directory; the primary prints their results. */
import cluster from 'node:cluster';
import { once } from 'node:events';
import type { ClusterError, DatagramSocket, DuplexListener } from '@cluster/core';
import { tcpStreams, udpDatagrams } from '@cluster/core/node';
import { lockFolder } from '@cluster/core/node/support';
import { toPromise } from '@cluster/core/support';

if (cluster.isPrimary) {
  const workers = [cluster.fork(), cluster.fork()];
  let listening = 0;
  cluster.on('listening', () => listening++);
  const results = await Promise.all(
    workers.map(async (worker) => (await once(worker, 'message'))[0] as unknown),
  );
  process.stdout.write(JSON.stringify({ results, listening }));
  for (const worker of workers) worker.kill('SIGKILL');
} else {
  const local = { host: '127.0.0.1', port: 0 };
  const ignore = (): void => undefined;
  const tcp = await toPromise<DuplexListener>((done) => tcpStreams().listen(local, ignore, done));
  const udp = await toPromise<DatagramSocket>((done) =>
    udpDatagrams().bind(local, { onMessage: ignore, onError: ignore }, done),
  );
  const lock = await lockFolder(process.argv[2] as string, { name: 'test', owner: 'a worker' }).then(
    () => 'held',
    ({ code }: ClusterError) => code,
  );
  process.send?.({ tcp: tcp.local.port, udp: udp.local.port, lock });
}
