/** The overhead of watching a node: its message rate with and without a reader that follows its steps, interleaved. */
import { Worker } from 'node:worker_threads';
import type { ClusterNetworkManager } from '@cluster/manager/node';
import type { BenchRow, Expectation } from '../result.ts';
import { pairedRatio, summarize } from '../statistics.ts';
import { startManagers } from './cluster.ts';

export interface WatchedBenchOptions {
  readonly rounds: number;
  readonly runMs: number;
  readonly folder: string;
}

/** Runs in its own thread, since the lab is a separate program. Reports how many bytes it received. */
const reader = `
  const { parentPort, workerData } = require('node:worker_threads');
  let bytes = 0;
  const request = require('node:http').get(workerData, (answer) => {
    answer.on('data', (piece) => (bytes += piece.length));
    answer.once('data', () => parentPort.postMessage('reads'));
  });
  parentPort.once('message', () => {
    request.destroy();
    parentPort.postMessage(bytes);
    parentPort.close();
  });
  request.on('error', () => undefined);
`;

const inFlight = 64;
/** The two runs of a pair are so short that a noisy neighbour disturbs both; many pairs make up for that. */
const pairsPerRound = 5;

export async function watchedRows(
  { rounds, runMs, folder }: WatchedBenchOptions,
  say: (line: string) => void,
): Promise<{ readonly rows: readonly BenchRow[]; readonly expectations: readonly Expectation[] }> {
  await using cluster = await startManagers(folder, () => ({ inspect: true }), 2);
  const [sender, receiver] = cluster.nodes as readonly [ClusterNetworkManager, ClusterNetworkManager];
  receiver.onMessage('Custom', () => undefined);
  const body = new Uint8Array(100);
  const perSecond = async (): Promise<number> => {
    const startMs = performance.now();
    let done = 0;
    const send = async (): Promise<void> => {
      while (performance.now() - startMs < runMs / pairsPerRound) {
        await sender.sendMessage(receiver.nodeId, { kind: 'Custom', topic: 'bench', body });
        done++;
      }
    };
    await Promise.all(Array.from({ length: inFlight }, send));
    return (done * 1000) / (performance.now() - startMs);
  };
  const [ours, limit]: [number[], number[]] = [[], []];
  let bytesMin = Infinity;
  await perSecond();
  for (let pair = 0; pair < rounds * pairsPerRound; pair++) {
    limit.push(await perSecond());
    const worker = new Worker(reader, { eval: true, workerData: sender.inspectUrl });
    await answerOf(worker);
    ours.push(await perSecond());
    worker.postMessage('stop');
    bytesMin = Math.min(bytesMin, Number(await answerOf(worker)));
    say(
      `messages, pair ${pair + 1}: ${(ours.at(-1) ?? 0).toFixed(0)}/s watched, ${(limit.at(-1) ?? 0).toFixed(0)}/s not`,
    );
  }
  const ratio = pairedRatio(ours, limit, true);
  const { median, spread } = summarize(ours);
  return {
    rows: [
      {
        case: 'messages with the lab attached; baseline: not attached',
        unit: '/s',
        higherIsBetter: true,
        ours: median,
        limit: summarize(limit).median,
        peers: {},
        ratioToLimit: ratio.median,
        ratioInterval: ratio.interval,
        spread,
      },
    ],
    expectations: [{ what: 'the reader got steps in every run', held: bytesMin > 1000 }],
  };
}

const answerOf = (worker: Worker): Promise<unknown> =>
  new Promise((resolve, reject) => {
    worker.once('message', resolve).once('error', reject);
  });
