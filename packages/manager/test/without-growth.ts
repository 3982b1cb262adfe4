import { onTestFinished, vi } from 'vitest';
import { GrowthMarker } from '../src/topology/bootstrap/growth-marker.ts';

/** Until the end of the test, a cluster without `voters` keeps its one voter, like one that an earlier release has bootstrapped. */
export function withoutGrowth(): void {
  const set = vi.spyOn(GrowthMarker.prototype, 'set').mockResolvedValue();
  onTestFinished(() => set.mockRestore());
}
