/** The main thread's side of the exit gate: see exit-gate.ts. */
import type { Worker } from 'node:worker_threads';
import { busy, exitingCell, starting, stateCell } from './exit-gate.ts';

/** A thread whose program fails to load never becomes idle. */
const startMaxMs = 3000;

/** The gates of the running threads. */
const gates = new Set<Int32Array>();

/** Starts a thread that passes its gate to `useGate`. */
export function startGated(start: (gate: SharedArrayBuffer) => Worker): Worker {
  const memory = new SharedArrayBuffer(8);
  const [gate, worker] = [new Int32Array(memory), start(memory)];
  if (gates.size === 0) process.on('exit', closeGates);
  gates.add(gate);
  return worker.once('exit', () => {
    gates.delete(gate);
    if (gates.size === 0) process.off('exit', closeGates);
  });
}

function closeGates(): void {
  for (const gate of gates) Atomics.store(gate, exitingCell, 1);
  const dueMs = performance.now() + startMaxMs;
  for (const gate of gates) {
    Atomics.wait(gate, stateCell, starting, Math.max(0, dueMs - performance.now()));
    while (Atomics.load(gate, stateCell) === busy) Atomics.wait(gate, stateCell, busy);
  }
}
