/** `demo --datacenters`: runs the world of three datacenters once, and reports what its clients saw. */
import { systemRandom } from '@cluster/core/node';
import { World } from '@cluster/sim';
import { type DatacentersSummary, playDatacenters } from './datacenters-world.ts';

/** The share of reads that has to be answered nearby. */
const nearMin = 0.99;

/**
 * @param cutMs how long a datacenter is cut off, and how long all are connected before.
 * @returns the exit code: 1 when a write was lost, or reads did not stay near.
 */
export async function showDatacenters(
  out: (text: string) => void,
  json: boolean,
  { cutMs = 5000, seed = systemRandom.u32() } = {},
): Promise<number> {
  if (!json)
    out(
      'Three datacenters of two nodes: east and west are 30 ms apart, west and north 80, east and north 120.\n',
    );
  const summary = await playDatacenters(new World({ seed }), {
    cut: 'whole',
    beforeMs: cutMs,
    cutMs,
    readEveryMs: 25,
  });
  out(json ? `${JSON.stringify(summary)}\n` : summaryText(summary, cutMs));
  return summary.lost === 0 && summary.nearShare >= nearMin ? 0 : 1;
}

const summaryText = (summary: DatacentersSummary, cutMs: number): string => `
${summary.cutOff} was cut off for ${cutMs / 1000} s, and came back.

  lost writes              ${summary.lost} of ${summary.writes}
  reads answered nearby    ${(100 * summary.nearShare).toFixed(1)}% of ${summary.reads}
  time to writes again     ${summary.writesAgainMs.toFixed(0)} ms in the other datacenters
                           ${summary.backAgainMs.toFixed(0)} ms in ${summary.cutOff}, after its return
`;
