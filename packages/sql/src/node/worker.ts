/** The entry point of a database's worker threads, and of the dry-run process. */
import { parentPort, resourceLimits, workerData } from 'node:worker_threads';
import { compileStackMb } from './sqlite/depth/limits.ts';
import { enveloped, onEnveloped } from './threads/envelope.ts';
import { useGate } from './threads/exit-gate.ts';
import type { Request, WritersRequest, WritersData, ThreadData } from './threads/messages.ts';
import { parentSignals } from './threads/parent-signals.ts';
import { serve } from './threads/worker/serve.ts';
import { serveWriters } from './threads/worker/serve-writers.ts';
import { systemWorkerPorts } from './threads/worker/system-worker-ports.ts';
import { startWatchdog, type WithinLimit } from './threads/worker/watchdog.ts';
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
  const send = process.send.bind(process);
  // Node keeps the requests until there is a listener.
  void startWatchdog(Number(process.argv[3])).then((withinLimit) =>
    run(
      JSON.parse(process.argv[2] ?? '') as ThreadData,
      {
        send,
        onRequest: (take) => process.on('message', take),
        close: () => process.disconnect?.(),
      },
      withinLimit,
    ),
  );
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

function run(
  data: ThreadData,
  { send, onRequest, close }: Port,
  withinLimit: WithinLimit = (_, work) => work(),
): void {
  const handle = serve(data, portsFor(data));
  onRequest(
    onEnveloped((request: Request) => {
      withinLimit(request, () => send(enveloped(handle(request))));
      if (request.call === 'close') close();
    }),
  );
}
