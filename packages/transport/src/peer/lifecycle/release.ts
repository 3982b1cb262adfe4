/** What the capabilities of a HELLO say about the release of its sender. */
import type { Refusal } from './refusal.ts';

/** The release that this source becomes. */
const release = '0.11';
/** The oldest release whose processes can share a cluster with it. */
const oldestPeer = '0.10';

const prefix = 'release.';
const batches = 'batches-64k';

/** 0.10 sends STOP and BATCH frames only to a peer that announces them. */
export const releaseCapabilities: readonly string[] = [prefix + release, 'stop', batches];

/** True from 0.11 on. The HELLO of 0.10 is the same as that of 0.9. */
export const announcesRelease = (capabilities: readonly string[]): boolean =>
  capabilities.some((one) => one.startsWith(prefix));

/** Whether the sender runs 0.2 or older, and could not read the frames of this transport. */
export const isBeforeBatches = (capabilities: readonly string[]): boolean =>
  !announcesRelease(capabilities) && !capabilities.includes(batches);

/** Every release logs the reason, and backs off after this code. */
export const outdatedRelease = (peer: string): Refusal => ({
  code: 'TRANSPORT_VERSION_MISMATCH',
  reason: `${peer} runs a release before ${oldestPeer}: upgrade it to ${oldestPeer} first, and then to ${release}`,
});
