/** All session clients, in one process that reaches the nodes over the network with a certificate of role `client`. */
import { createWriteStream } from 'node:fs';
import { writeFile } from 'node:fs/promises';
import { ClusterClient } from '@cluster/manager/node';
import { attachToParent, obeyParent, tellParent } from '@cluster/programs/child';
import { formatEvidence } from '../history/evidence.ts';
import { HistoryFile } from '../programs/history-file.ts';
import type { FromSessionClients, SessionLoad } from './protocol.ts';
import { SessionClients } from './session-clients.ts';

const progressEveryMs = 50;

const tell: (message: FromSessionClients) => void = tellParent;
const { clusterName, tls, nodes, ...load } = attachToParent() as SessionLoad;
const client = await ClusterClient.connect({ clusterName, tls, nodes, connectTimeoutMs: 20_000 });
const journal = new HistoryFile(load.history);
const evidence = createWriteStream(load.evidence, { flags: 'a' });
const sessions = new SessionClients({
  ...load,
  client,
  journal,
  testify: (one) => void evidence.write(formatEvidence(one)),
});
obeyParent(async () => {
  const counters = await sessions.finish();
  await journal.close();
  await new Promise((resolve) => evidence.end(resolve));
  await writeFile(load.counters, counters.map((line) => `${JSON.stringify(line)}\n`).join(''));
  await client.stop();
});
setInterval(
  () => tell({ kind: 'progress', answers: sessions.answers, owner: sessions.owner }),
  progressEveryMs,
);
sessions.start();
