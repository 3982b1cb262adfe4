import { describe, expect, it } from 'vitest';
import { RoundTrip } from '../src/round-trip.ts';

/** A connection after a handshake of this duration. */
function connected(handshakeMs: number) {
  let nowMs = handshakeMs;
  let isPinged = false;
  const roundTrip = new RoundTrip(() => (isPinged = true));
  roundTrip.greeted(0);
  roundTrip.read(nowMs);
  /** Refreshes a second later, and responds to its pings after these delays. @returns the number of pings. */
  const refresh = (delaysMs: readonly number[], isForced = false): number => {
    roundTrip.refresh((nowMs += 1000), isForced);
    let pings = 0;
    while (isPinged) {
      isPinged = false;
      roundTrip.ponged((nowMs += delaysMs[pings++] ?? 1));
    }
    return pings;
  };
  return { roundTrip, refresh };
}

describe('the round-trip time of a connection', () => {
  it('costs no ping after a fast handshake', () => {
    const { roundTrip, refresh } = connected(3);
    expect([refresh([]), roundTrip.ms]).toEqual([0, 0]);
  });

  it('is the minimum of three pings after a slow handshake, and falls with the first fast one', () => {
    const { roundTrip, refresh } = connected(400);
    expect([refresh([410, 400, 420]), roundTrip.ms]).toEqual([3, 400]);
    expect([refresh([2]), roundTrip.ms]).toEqual([1, 0]);
    expect(refresh([])).toBe(0);
  });

  it('ignores a pause of the peer', () => {
    const { roundTrip, refresh } = connected(2000);
    expect([refresh([3000, 1]), roundTrip.ms]).toEqual([2, 0]);
  });

  it('is measured again on request', () => {
    const { roundTrip, refresh } = connected(3);
    expect([refresh([300, 300, 300], true), roundTrip.ms]).toEqual([3, 300]);
  });
});
