/**
 * Startup time of a killed replica: its log is on disk and in the page cache, and its state machine is empty. Each start runs in a
 * fresh process.
 */
import { join } from 'node:path';
import type { Say } from '../measure.ts';
import { profiled } from '../process/remotes.ts';
import type { Workplace } from '../process/workplace.ts';
import { type BenchRow, type Measured, medianRow } from '../result.ts';
import type { Filling, Restarted } from './lone-program.ts';
import type { RaftBenchOptions } from './options.ts';

// As many as share a flush when a server is busy.
const clients = 64;

export async function measureRestart(
  place: Workplace,
  program: string,
  { restart: entries, rounds: trials, valueBytes, profile }: RaftBenchOptions,
  say: Say,
): Promise<Measured> {
  const dataDir = join(await place.directory('alone', ['log']), 'log');
  say(`restart: writing ${entries} entries`);
  const filler = place.start('alone', program);
  await filler.call('fill', { dataDir, entries, valueBytes, clients } satisfies Filling);
  await filler.kill();
  const results: Restarted[] = [];
  for (let trial = 0; trial < trials; trial++) {
    const starter = place.start('alone', program);
    const result = await profiled([starter], profile, `raft-restart-${trial}`, () =>
      starter.call<Restarted>('restart', dataDir),
    );
    await starter.kill();
    if (result.entries < entries)
      throw new Error(`${entries} entries were acknowledged, and ${result.entries} came back`);
    say(
      `restart ${trial + 1} of ${trials}: ${result.startedMs.toFixed(0)} ms, serves after ${result.servesMs.toFixed(0)} ms`,
    );
    results.push(result);
  }
  const row = (name: string, figure: keyof Restarted): BenchRow => {
    const times = results.map((result) => result[figure]);
    return medianRow(`restart with ${entries} entries, ${name}`, 'ms', times);
  };
  return {
    rows: [
      row('log read', 'startedMs'),
      row('log read, CPU', 'startedCpuMs'),
      row('leads, all applied', 'servesMs'),
      row('leads, all applied, CPU', 'servesCpuMs'),
    ],
  };
}
