/** `snapshotBytesPerSecondTotalMax`, with six groups whose leaders share a limiter. */
import { describe, expect, it } from 'vitest';
import type { RaftConfigInput } from '../src/index.ts';
import { SnapshotRateLimiter } from '../src/snapshots/rate-limiter.ts';
import { decodeMessage } from '../src/internal.ts';
import { ManualClock } from './support/clock.ts';
import { StoredGroup } from './support/stored-group.ts';

const limit = 8192;
const chunkBytes = 1024;

/** In each group, one follower is down and needs a snapshot of about 12 KB. */
function sixGroups(config: Partial<RaftConfigInput>, flushes = true) {
  const clock = new ManualClock();
  const snapshotLimiter = new SnapshotRateLimiter(clock);
  const chunks: {
    readonly atMs: number;
    readonly bytes: number;
    readonly offset: number;
    readonly at: number;
  }[] = [];
  const groups = Array.from({ length: 6 }, (_, at) => {
    const group = new StoredGroup(['a', 'b', 'c'], config, flushes, { clock, snapshotLimiter });
    const [lagging] = group.followerNames;
    group.crash(lagging);
    group.write(60);
    group.network.filter = (_from, _to, bytes) => {
      const decoded = decodeMessage(bytes, bytes.length);
      const message = 'message' in decoded ? decoded.message : null;
      if (message?.type === 'snapshotPiece' && message.bytes.length > 0)
        chunks.push({ atMs: clock.nowMs(), bytes: message.bytes.length, offset: message.offset, at });
      return true;
    };
    return { group, lagging };
  });
  /** Restarts the followers of the first groups. @returns the bytes per second that they got until all had caught up. */
  const catchUp = (count: number): number => {
    const [startMs, chosen] = [clock.nowMs(), groups.slice(0, count)];
    chunks.length = 0;
    for (const { group, lagging } of chosen) group.restart(lagging);
    clock.advanceUntil(
      () => chosen.every(({ group, lagging }) => group.ledger(lagging).lines.length === 60),
      60_000,
    );
    const bytes = chunks.filter(({ at }) => at < count).reduce((sum, chunk) => sum + chunk.bytes, 0);
    return (bytes * 1000) / (clock.nowMs() - startMs);
  };
  return { clock, groups, chunks, catchUp };
}

describe('the total snapshot rate limit', () => {
  it('is off by default, so six groups send several times the limit per follower', () => {
    expect(sixGroups({ snapshotBytesPerSecondMax: limit }).catchUp(6)).toBeGreaterThan(4 * limit);
  });

  it('holds in every second, is nearly reached, and causes no retransmission', () => {
    const { chunks, catchUp } = sixGroups({ snapshotBytesPerSecondTotalMax: limit });
    expect(catchUp(6)).toBeGreaterThan(0.9 * limit);
    for (const { atMs: startMs } of chunks) {
      const second = chunks.filter(({ atMs }) => atMs >= startMs && atMs < startMs + 1000);
      expect(second.reduce((sum, { bytes }) => sum + bytes, 0)).toBeLessThanOrEqual(limit + chunkBytes);
    }
    expect(new Set(chunks.map(({ at, offset }) => `${at} ${offset}`)).size).toBe(chunks.length);
  });

  it('is not used up by followers that are down', () => {
    const { clock, chunks, catchUp } = sixGroups({ snapshotBytesPerSecondTotalMax: limit }, false);
    clock.advance(10_000);
    expect(catchUp(1)).toBeGreaterThan(0.6 * limit);
    expect(chunks.filter(({ at }) => at > 0)).toEqual([]);
  });

  it('leaves no timer behind when the replicas stop during their transfers', () => {
    const { clock, groups, chunks } = sixGroups({ snapshotBytesPerSecondTotalMax: limit });
    for (const { group, lagging } of groups) group.restart(lagging);
    clock.advanceUntil(() => chunks.length > 8);
    for (const { group } of groups) for (const name of group.nodes.keys()) group.crash(name);
    // Messages in flight arrive.
    clock.advance(1);
    expect(clock.pending).toBe(0);
  });
});
