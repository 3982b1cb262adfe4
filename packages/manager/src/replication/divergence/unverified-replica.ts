/**
 * Decides about a replica whose pages could not be verified, because another program has changed its file. With a healthy voter it
 * is replaced by a snapshot. Without one it may be the last replica, so it is accepted.
 */
import { type PeerReport, replicaIn } from '../fault-tolerance.ts';

/** How long voters that are down or catching up get to prove healthy. */
const waitMs = 30_000;

/** @param reports of the other voters; undefined for one that is unreachable. */
export function verdictOn(
  group: string,
  reports: readonly (PeerReport | undefined)[],
  waitedMs: number,
): 'repair' | 'accept' | 'wait' {
  const states = reports.map((report) => (report === 'unknown' ? 'voting' : replicaIn(report, group)?.state));
  if (states.includes('voting')) return 'repair';
  const mayBeHealthy = states.includes(undefined) || states.includes('catchingUp');
  return mayBeHealthy && waitedMs < waitMs ? 'wait' : 'accept';
}
