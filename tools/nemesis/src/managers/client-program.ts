/** All session clients, in one process that reaches the nodes over the network with a certificate of role `client`. */
import { createWriteStream, readFileSync } from 'node:fs';
import { writeFile } from 'node:fs/promises';
import { ClusterError, describeError } from '@cluster/core';
import { ClusterClient } from '@cluster/manager/node';
import { formatEvidence } from '../history/evidence.ts';
import { HistoryFile } from '../programs/history-file.ts';
import type { FromSessionClients, SessionLoad, ToSessionClients } from './protocol.ts';
import { SessionClients } from './session-clients.ts';

const progressEveryMs = 50;

const tell = (message: FromSessionClients): void => {
  if (process.connected) process.send?.(message);
};

process.on('disconnect', () => process.exit());
// The parent may have died before this process started listening.
if (!process.connected) process.exit();

async function main(): Promise<void> {
  const load = JSON.parse(readFileSync(process.argv[2] ?? '', 'utf8')) as SessionLoad;
  const { clusterName, tls, nodes, seed, clients, countingClients } = load;
  const client = await ClusterClient.connect({ clusterName, tls, nodes, connectTimeoutMs: 20_000 });
  const journal = new HistoryFile(load.history);
  const evidence = createWriteStream(load.evidence, { flags: 'a' });
  const sessions = new SessionClients({
    client,
    journal,
    testify: (one) => void evidence.write(formatEvidence(one)),
    seed,
    clients,
    countingClients,
  });
  const finish = async (): Promise<void> => {
    const counters = await sessions.finish();
    await journal.close();
    await new Promise((resolve) => evidence.end(resolve));
    await writeFile(load.counters, counters.map((line) => `${JSON.stringify(line)}\n`).join(''));
    await client.stop();
    tell({ kind: 'finished' });
    process.disconnect();
  };
  process.on('message', (_message: ToSessionClients) => void finish().catch(fail));
  setInterval(
    () => tell({ kind: 'progress', answers: sessions.answers, owner: sessions.owner }),
    progressEveryMs,
  );
  sessions.start();
}

function fail(error: unknown): void {
  tell({ kind: 'failed', line: ClusterError.is(error) ? error.line : describeError(error) });
  process.exitCode = 1;
  if (process.connected) process.disconnect();
}

main().catch(fail);
