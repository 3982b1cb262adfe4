/** The script of the simulator, which makes it available to the page. In a worker, it runs what the page asks for. */
import * as core from '@cluster/core';
import * as support from '@cluster/core/support';
import * as sim from '@cluster/sim';
import * as lab from '@cluster/worlds/lab';
import * as xstate from 'xstate';
import type { Attempt } from './attempts.ts';
import type { CourseEnd } from './simulator.ts';

globalThis.clusterLabSimulator = lab;
globalThis.clusterLabPackages = {
  '@cluster/core': core,
  '@cluster/core/support': support,
  '@cluster/sim': sim,
  xstate,
};

for (const [file, load] of globalThis.clusterLabModules ?? []) {
  try {
    lab.addOwn(file.replace(/\.[^.]+$/, ''), load());
  } catch (error) {
    (globalThis.clusterLabProblems ??= []).push(`Cannot load ${file}: ${support.describeError(error)}.`);
  }
}

async function endOf({ spec, untilMs }: Attempt): Promise<CourseEnd> {
  try {
    const run = lab.openWatched(spec, { trace: false });
    await run.ended;
    run.advance({ untilMs });
    return { broke: run.failure, error: null };
  } catch (error) {
    return { broke: null, error: String(error) };
  }
}

if (globalThis.document === undefined)
  addEventListener('message', ({ data, ports: [port] }: MessageEvent<Attempt>) => {
    void endOf(data).then((end) => port?.postMessage(end));
  });
