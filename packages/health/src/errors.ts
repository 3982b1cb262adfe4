import { ClusterError } from '@cluster/core';
import { withoutCredentials } from '@cluster/core/support';

export const healthBroken = (cause: unknown): ClusterError =>
  new ClusterError({
    code: 'HEALTH_BROKEN',
    fault: 'bug',
    message: 'The health monitor stopped because of an internal error.',
    advice: 'Create a new monitor, and report the bug with the trace and the cause of this error.',
    cause,
  });

export const trainImpossible = (peer: string, reason: string): ClusterError =>
  new ClusterError({
    code: 'HEALTH_TRAIN_IMPOSSIBLE',
    fault: 'caller',
    message: `Cannot measure the bandwidth to ${JSON.stringify(withoutCredentials(peer))}: ${reason}.`,
    advice: 'Name a peer that is watched. A standalone monitor also needs the port `sendTrain`.',
  });

export const aborted = (signal: AbortSignal): ClusterError =>
  new ClusterError({
    code: 'HEALTH_ABORTED',
    fault: 'caller',
    message: 'The call was aborted.',
    advice: 'The monitor keeps running.',
    cause: signal.reason as unknown,
  });
