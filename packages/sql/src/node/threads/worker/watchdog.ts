/** A process inside a statement notices nothing. So a thread ends it when the statement exceeds its memory, or the parent has died. */
import { once } from 'node:events';
// oxlint-disable-next-line no-restricted-imports -- only a real child process runs this, never a simulation
import { Worker } from 'node:worker_threads';
import type { Request } from '../messages.ts';
import { systemWorkerPorts } from './system-worker-ports.ts';

/**
 * It reports to `process-memory.ts`, in MiB. It checks the parent in both ways: a dead parent can be signalled until it is reaped, and
 * Windows never changes the parent's ID.
 */
const program = `
  const { workerData: { parent, ceiling, idle }, parentPort } = require('node:worker_threads');
  const { writeSync } = require('node:fs');
  const end = () => process.kill(process.pid, 'SIGKILL');
  const report = (line) => { try { writeSync(1, line + '\\n'); } catch {} };
  let reported = 0;
  setInterval(() => {
    let used;
    try { used = process.memoryUsage.rss() / 2 ** 20; } catch { return; }
    if (used > Atomics.load(ceiling, 0)) report('exceeded'), end();
    if (Math.abs(used - idle - reported) >= 4) report(reported = Math.round(used - idle));
  }, 10);
  setInterval(() => {
    if (process.ppid !== parent) end();
    try { process.kill(parent, 0); } catch { end(); }
  }, 1000);
  parentPort.postMessage('ready');`;

const noCeiling = 2 ** 31 - 1;

/** If it cannot be measured, nothing is limited. */
const usedMib = (): number => (systemWorkerPorts.usedMemoryBytes?.() ?? NaN) / 2 ** 20 || noCeiling;

/** Runs the handler of a request. */
export type WithinLimit = (request: Request, work: () => void) => void;

export async function startWatchdog(parent: number): Promise<WithinLimit> {
  process.once('disconnect', () => process.exit());
  const ceiling = new Int32Array(new SharedArrayBuffer(4)).fill(noCeiling);
  const workerData = { parent, ceiling, idle: usedMib() };
  const watchdog = new Worker(program, { eval: true, execArgv: [], workerData });
  await once(watchdog, 'message');
  watchdog.unref();
  let beforeMib = 0;
  return ({ call, connection }, work) => {
    // The pages of a stream belong to one statement.
    if (call !== 'next') beforeMib = usedMib();
    const limitMib = (connection?.memoryBytesMax ?? Infinity) / 2 ** 20;
    Atomics.store(ceiling, 0, Math.min(noCeiling, Math.ceil(beforeMib + limitMib)));
    work();
    Atomics.store(ceiling, 0, noCeiling);
  };
}
