/** The entry point of a database's worker threads, and of the dry-run process. */
import { parentPort, resourceLimits, Worker, workerData } from 'node:worker_threads';
import { compileStackMb } from './sqlite/depth/limits.ts';
import { enveloped, onEnveloped } from './threads/envelope.ts';
import { useGate } from './threads/exit-gate.ts';
import type { Request, WritersRequest, WritersData, ThreadData } from './threads/messages.ts';
import { parentSignals } from './threads/parent-signals.ts';
import { serve } from './threads/worker/serve.ts';
import { serveWriters } from './threads/worker/serve-writers.ts';
import { systemWorkerPorts } from './threads/worker/system-worker-ports.ts';
import type { WorkerPorts } from './worker-ports.ts';

if (parentPort !== null) {
  const port = parentPort;
  const data = workerData as ThreadData | WritersData;
  if (data.gate !== undefined) useGate(data.gate);
  if (data.purpose === 'writers') {
    const handle = serveWriters(data, portsFor(data));
    port.on(
      'message',
      onEnveloped((request: WritersRequest) => {
        port.postMessage(enveloped(handle(request)));
        if (request.kind === 'exit') port.close();
      }),
    );
  } else
    run(data, {
      send: (reply) => port.postMessage(reply),
      onRequest: (take) => port.on('message', take),
      close: () => port.close(),
    });
} else if (process.send !== undefined) {
  for (const signal of parentSignals) process.on(signal, () => undefined);
  endWithParent(Number(process.argv[3]));
  run(JSON.parse(process.argv[2] ?? '') as ThreadData, {
    send: process.send.bind(process),
    onRequest: (take) => process.on('message', take),
    close: () => process.disconnect?.(),
  });
} else throw new Error('This program runs as a thread or a process of @cluster/sql.');

interface Port {
  readonly send: (envelope: object) => void;
  readonly onRequest: (take: (envelope: unknown) => void) => void;
  readonly close: () => void;
}

function portsFor({ purpose }: ThreadData | WritersData): WorkerPorts {
  const { stackSizeMb = compileStackMb } = purpose === 'write' || purpose === 'writers' ? resourceLimits : {};
  return { ...systemWorkerPorts, stackReserveBytes: (stackSizeMb - compileStackMb) * 1024 * 1024 };
}

function run(data: ThreadData, { send, onRequest, close }: Port): void {
  const handle = serve(data, portsFor(data));
  onRequest(
    onEnveloped((request: Request) => {
      send(enveloped(handle(request)));
      if (request.call === 'close') close();
    }),
  );
}

/**
 * A process inside a statement does not notice that its parent has died, and would run forever. A watchdog thread does. It checks both
 * ways: a dead parent can be signalled until it is reaped, and Windows never changes the parent's ID.
 */
function endWithParent(parent: number): void {
  process.once('disconnect', () => process.exit());
  const watch = `
    const { workerData: parent } = require('node:worker_threads');
    const end = () => process.kill(process.pid, 'SIGKILL');
    setInterval(() => {
      if (process.ppid !== parent) end();
      try { process.kill(parent, 0); } catch { end(); }
    }, 1000);`;
  new Worker(watch, { eval: true, execArgv: [], workerData: parent }).unref();
}
