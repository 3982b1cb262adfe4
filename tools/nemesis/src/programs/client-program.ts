/** All clients, in one process that reaches the nodes over the network with a certificate of role `client`. */
import { writeFile } from 'node:fs/promises';
import type { Address } from '@cluster/core';
import { attachToParent, obeyParent, tellParent } from '@cluster/programs/child';
import { startTransport } from '@cluster/transport/node';
import { Gateway } from './gateway.ts';
import { HistoryFile } from './history-file.ts';
import type { ClientConfig, FromClient, ToClient } from './protocol.ts';
import { Workload } from './workload.ts';

const progressEveryMs = 50;

const tell: (message: FromClient) => void = tellParent;
const { clusterName, nodes, tls, ...load } = attachToParent() as ClientConfig;
const addresses = new Map<string, Address>();
const transport = await startTransport(
  { nodeId: 'nemesis', clusterName, bind: null, tls },
  { directory: { lookup: (nodeId) => addresses.get(nodeId) } },
);
const gateway = new Gateway(transport, addresses);
gateway.setAddresses(Object.fromEntries(nodes.map(({ nodeId, address }) => [nodeId, address])));
const journal = new HistoryFile(load.history);
const workload = new Workload({
  ...load,
  gateway,
  nodeIds: nodes.map(({ nodeId }) => nodeId).toSorted(),
  journal,
});
const finish = async (): Promise<void> => {
  const counters = await workload.finish();
  await journal.close();
  await writeFile(load.counters, counters.map((line) => `${JSON.stringify(line)}\n`).join(''));
  await transport.stop();
};
obeyParent(finish, (message: ToClient) => gateway.setAddresses(message.addresses));
setInterval(
  () => tell({ kind: 'progress', acknowledgedWrites: workload.acknowledgedWrites }),
  progressEveryMs,
);
workload.start();
