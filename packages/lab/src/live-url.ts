import { ClusterError } from '@cluster/core';

/** The error for a live node that cannot be inspected. */
export const liveNodeError = (where: string, reason: string): ClusterError =>
  new ClusterError({
    code: 'LAB_NODE_REFUSED',
    fault: 'caller',
    message: `Cannot inspect ${where}: ${reason}.`,
    advice: 'Pass the `inspectUrl` of a running node, which `cluster node --inspect` prints.',
  });

/**
 * Parses an `inspectUrl`. The page's content security policy only allows connections to 127.0.0.1.
 * @throws ClusterError `LAB_NODE_REFUSED`
 */
export function parseLiveUrl(text: string): URL {
  const url = URL.canParse(text) ? new URL(text) : null;
  if (url?.protocol !== 'http:' || url.hostname !== '127.0.0.1')
    throw liveNodeError(text.slice(0, 80), 'its address must begin with http://127.0.0.1');
  return url;
}
