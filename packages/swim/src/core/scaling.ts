/** Formulas for how retransmissions, periods and health scores scale. */

/**
 * How many times each member sends a broadcast: `mult * (1 + log10(members))`, at most once for each other member, and at least `mult`
 * times.
 *
 * Deviation: memberlist takes `mult * ceil(log10(members + 1))`. That is as much at 10, 100 and 1000 members, and less in between. When
 * every member sends a broadcast c times, a given member misses it with probability e^-c. In a pool of 99, one change in thirty would
 * miss some member, which would learn of it only by push/pull, up to a minute late. This formula keeps it below one in 350 at any size.
 */
export const retransmitLimit = (mult: number, members: number): number =>
  Math.max(mult, Math.min(members - 1, Math.ceil(mult * (1 + Math.log10(members)))));

// Up to this number of members, a full exchange is cheap.
const pushPullThreshold = 32;

/** Push/pull moves the whole member list, so its period doubles, triples, … with each doubling of the pool above 32. */
export function pushPullPeriodMs(baseMs: number, members: number): number {
  if (members <= pushPullThreshold) return baseMs;
  return baseMs * (Math.ceil(Math.log2(members) - Math.log2(pushPullThreshold)) + 1);
}

/**
 * Above this number of queued claims, changes come in a burst. In a small pool, they no longer fit into one packet. A large pool takes
 * seconds to spread each, so with more than one, its gossip rounds do not pause.
 */
const burstClaims = (members: number): number => (members <= pushPullThreshold ? 10 : 1);
const lagMsIgnored = 20;
const pauseMsPerLagMs = { gossip: 2, detection: 12 };
const pauseMsMax = 4000;

/**
 * How much a member postpones its timers during a burst of changes, while its process is short of CPU time.
 *
 * Deviation: memberlist gossips at a fixed rate, and Lifeguard slows the probes only after they have failed. When a hundred members start
 * on a few cores, each late ack causes a dozen packets of indirect probes, and each false suspicion is more to gossip.
 */
export const overloadPauseMs = (
  timer: string,
  queuedClaims: number,
  lagMs: number,
  members: number,
): number =>
  queuedClaims <= burstClaims(members)
    ? 0
    : Math.min(
        pauseMsMax,
        pauseMsPerLagMs[timer === 'gossip' ? 'gossip' : 'detection'] * Math.max(0, lagMs - lagMsIgnored),
      );

/** The local health score within [0, max). At 0, this member has no sign that it is slow itself (Lifeguard, LHM). */
export const healthScore = (score: number, delta: number, max: number): number =>
  Math.min(max - 1, Math.max(0, score + delta));

/** How much a failed probe worsens our health score: by each relay that sent no nack, or by 1 when no relay could send one. */
export const failedProbeDelta = (expectedNacks: number, nacks: number): number =>
  expectedNacks === 0 ? 1 : Math.max(0, expectedNacks - nacks);

/** Probability per period of trying a dead member again: about one attempt in the whole pool. */
export const reconnectChance = (dead: number, alive: number): number =>
  alive === 0 ? 1 : Math.min(1, dead / alive);
