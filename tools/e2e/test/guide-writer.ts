/** A client that keeps writing while a procedure of the guides runs. */
import { expect, vi } from 'vitest';
import { type GuideCluster, patiently } from './guide-cluster.ts';

/** Inserts 1, 2, 3 and so on, and prints each number that is acknowledged. It exits at the first error. */
const program = `
import { setTimeout as sleep } from 'node:timers/promises';
import { ClusterClient } from '@cluster/manager/node';

const client = await ClusterClient.connect({
  clusterName: 'shop',
  tls: { ca: 'web/authority.crt', cert: 'web/web.crt', key: 'web/web.key' },
  nodes: [1, 2, 3].map((n) => ({ nodeId: 'n' + n, address: { host: '10.0.0.' + n, port: 7947 } })),
  logger: { log: (level, message) => console.error(level, message) },
});
const timeoutMs = 100_000;
await client.query('CREATE TABLE orders (id INTEGER)', { timeoutMs });
for (let id = 1; ; id++, await sleep(100)) {
  await client.query('INSERT INTO orders VALUES (?)', { params: [id], timeoutMs });
  console.log(id);
}`;

/** Starts the writer on the host `client`. Its certificates are in the directory `web`, and its log output is in `log`. */
export async function startWriter(cluster: GuideCluster): Promise<void> {
  cluster.write('client', 'writer.js', program);
  await cluster.run(
    'client',
    'mkdir web && cp certs/authority.crt certs/web.* web && touch acknowledged log',
  );
  await cluster.run('client', '(node writer.js >> acknowledged; echo the writer has exited) >> log 2>&1 &');
  await expectWrites(cluster);
}

/** Checks that the writer still gets acknowledgements, and that every node has each acknowledged row exactly once. */
export async function expectWrites(cluster: GuideCluster, ids = cluster.ids): Promise<void> {
  const acknowledged = (): number => cluster.read('client', 'acknowledged').split('\n').length - 1;
  const count = acknowledged() + 2;
  await vi.waitUntil(
    () => {
      const log = cluster.read('client', 'log');
      if (log.includes('the writer has exited')) throw new Error(log);
      return acknowledged() >= count;
    },
    { ...patiently, interval: 100 },
  );
  const query = `SELECT count(*), count(DISTINCT id) FROM orders WHERE id <= ${count}`;
  for (const id of ids) expect((await cluster.sql(id, query)).split(/\s+/)).toContain(`${count},${count}`);
}
