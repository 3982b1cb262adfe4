/** Derives the failure detection timeouts from `stallToleranceMs`. Settings that the application gives itself take precedence. */
import { withoutUndefined } from '@cluster/core/support';

type Section = Readonly<Record<string, unknown>>;

interface Timeouts {
  readonly queryTimeoutMs?: number | undefined;
  readonly attemptTimeoutMs?: number | undefined;
  readonly maxStalenessMs?: number | undefined;
  readonly coordination?: false | { readonly leaseTtlMs?: number | undefined } | undefined;
  readonly raft?: Section | undefined;
  readonly swim?: Section | undefined;
  readonly messaging?: Section | undefined;
}

/** For settings that constrain each other: none is derived if the application gives one of them, or one of `others`. */
const unlessGiven = (given: Section, derived: Section, ...others: readonly string[]): Section =>
  [...Object.keys(derived), ...others].some((name) => given[name] !== undefined)
    ? given
    : { ...given, ...derived };

/** Each timeout is its default plus the stalls that can add up on the path that it covers. */
export function withStallTolerance(input: Timeouts, stallMs: number): Timeouts {
  const [raft, swim] = [withoutUndefined(input.raft), withoutUndefined(input.swim)];
  const { coordination = {}, queryTimeoutMs = 10_000 + 6 * stallMs } = input;
  const election = {
    electionTimeoutMinMs: 250 + Math.ceil(1.5 * stallMs),
    electionTimeoutMaxMs: 500 + Math.ceil(2.5 * stallMs),
  };
  const suspicion = { suspicionMult: 1 + (2 * stallMs) / 1000, suspectTimeoutMs: 5000 + 2 * stallMs };
  return {
    ...input,
    queryTimeoutMs,
    attemptTimeoutMs: input.attemptTimeoutMs ?? Math.min(queryTimeoutMs, 2000 + 2 * stallMs),
    maxStalenessMs: input.maxStalenessMs ?? 10_000 + 2 * stallMs,
    // A heartbeat passes the holder, the lease controller, and a quorum of the control store, there and back.
    coordination: coordination && {
      ...coordination,
      leaseTtlMs: coordination.leaseTtlMs ?? 4000 + 6 * stallMs,
    },
    raft: { proposalTimeoutMs: 5000 + 4 * stallMs, ...unlessGiven(raft, election, 'heartbeatMs') },
    swim: unlessGiven(swim, suspicion, 'preset', 'probePeriodMs'),
    messaging: {
      dialTimeoutMs: 3000 + 2 * stallMs,
      handshakeTimeoutMs: 3000 + 2 * stallMs,
      pingTimeoutMs: 2000 + 2 * stallMs,
      requestTimeoutMs: 5000 + 2 * stallMs,
      writeTimeoutMs: 10_000 + 2 * stallMs,
      ...withoutUndefined(input.messaging),
    },
  };
}
