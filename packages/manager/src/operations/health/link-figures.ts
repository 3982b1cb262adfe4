/** The latency and packet loss of a link, in words. */
import { formatDuration } from '@cluster/core/support';
import type { PathView } from './ports.ts';

/** TCP retransmissions slow a link long before its path counts as degraded. The first probes are too small a sample. */
const lossy = { ratioMin: 0.05, samplesMin: 8 };

/** Such as ` (round trip 320 ms, 12% packet loss)`. Empty before the first measurement. */
export function linkFigures({ averageMs, smoothedMs = averageMs, packetLoss, lossRatio }: PathView): string {
  const [packets, probes] = [packetLoss, lossRatio].map((ratio) => Math.round(100 * (ratio ?? 0)));
  const figures = [
    smoothedMs === null ? [] : `round trip ${formatDuration(smoothedMs)}`,
    packets ? `${packets}% packet loss` : probes ? `${probes}% of probes lost` : [],
  ].flat();
  return figures.length === 0 ? '' : ` (${figures.join(', ')})`;
}

export const isLossy = ({ samples, packetLoss }: PathView): boolean =>
  samples >= lossy.samplesMin && (packetLoss ?? 0) >= lossy.ratioMin;

/** The links that lose packets, but pass the `paths` check. */
export const lossyLinks = (paths: readonly PathView[]): readonly string[] =>
  paths
    .filter((path) => path.state === 'up' && isLossy(path))
    .map((path) => `the link to ${path.peer} is lossy${linkFigures(path)}`);
