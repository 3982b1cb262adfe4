/** Sustained full load without faults: no election may start, however busy the CPUs are. */
import type { Say } from '../measure.ts';
import { type Measured, medianRow, plainRow } from '../result.ts';
import type { RaftLoadResult } from './client-program.ts';
import type { RaftClient } from './client.ts';
import type { OurCluster } from './clusters.ts';
import type { RaftBenchOptions } from './options.ts';

const sliceMs = 20_000;

export async function measureSteady(
  cluster: OurCluster,
  client: RaftClient,
  options: RaftBenchOptions,
  say: Say,
): Promise<Measured> {
  const { steady: minutes, valueBytes, warmMs } = options;
  const clients = Math.max(...options.clients);
  const load = {
    store: 'ours',
    server: await cluster.leader(),
    kind: 'put',
    clients,
    valueBytes,
    warmMs,
  } as const;
  const termBefore = await cluster.term();
  const slices: RaftLoadResult[] = [];
  for (let leftMs = minutes * 60_000; leftMs > 0; leftMs -= sliceMs) {
    const slice = await client.run({ ...load, runMs: Math.min(leftMs, sliceMs) });
    slices.push(slice);
    say(
      `${Math.round(leftMs / 1000)} s of full load left: ${Math.round(slice.perSecond)} puts/s, term ${await cluster.term()}`,
    );
  }
  // Each election starts a new term.
  const elections = (await cluster.term()) - termBefore;
  const name = `${minutes} min of puts, ${clients} clients`;
  const all = (figure: keyof RaftLoadResult): number[] => slices.map((slice) => slice[figure]);
  return {
    rows: [
      medianRow(name, 'puts/s', all('perSecond'), { higherIsBetter: true }),
      medianRow(`${name}, p99`, 'ms', all('p99Ms')),
      plainRow(`${name}, elections`, 'elections', elections),
    ],
    expectations: [
      { what: 'no election under full load', held: elections === 0 },
      { what: 'every put was accepted', held: slices.every(({ failed }) => failed === 0) },
    ],
  };
}
