/** Runs variations of a run in workers, so that the page stays responsive while hundreds of them run. */
import type { LabSpec } from '@cluster/worlds/lab';
import { type CourseEnd, simulatorText } from './simulator.ts';

export interface Attempt {
  readonly spec: LabSpec;
  readonly untilMs: number;
}

const workersMax = 4;

/** Runs attempts, and yields in their order how each has ended. To stop, leave the loop. */
export async function* attempt<T extends Attempt>(
  attempts: Iterable<T>,
): AsyncGenerator<readonly [T, CourseEnd]> {
  const script = URL.createObjectURL(new Blob([simulatorText()], { type: 'text/javascript' }));
  const count = Math.max(1, Math.min(workersMax, navigator.hardwareConcurrency - 1));
  const workers = Array.from({ length: count }, () => new Worker(script));
  const waiting: (readonly [T, Promise<CourseEnd>])[] = [];
  try {
    let asked = 0;
    for (const one of attempts) {
      waiting.push([one, ask(workers[asked++ % count] as Worker, one)]);
      // Each worker has its next attempt while this one is awaited.
      if (waiting.length > 2 * count) yield await first(waiting);
    }
    while (waiting.length > 0) yield await first(waiting);
  } finally {
    for (const worker of workers) worker.terminate();
    URL.revokeObjectURL(script);
  }
}

async function first<T>(waiting: (readonly [T, Promise<CourseEnd>])[]): Promise<readonly [T, CourseEnd]> {
  const [one, end] = waiting.shift() as readonly [T, Promise<CourseEnd>];
  return [one, await end];
}

const ask = (worker: Worker, { spec, untilMs }: Attempt): Promise<CourseEnd> =>
  new Promise((resolve) => {
    const { port1, port2 } = new MessageChannel();
    port1.addEventListener('message', ({ data }) => resolve(data as CourseEnd), { once: true });
    port1.start();
    worker.postMessage({ spec, untilMs }, [port2]);
  });
