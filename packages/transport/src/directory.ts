import type { AnyLogger } from '@cluster/core';
import { askUser, callUser } from '@cluster/core/support';
import type { PeerDirectory } from './ports.ts';

/** Wraps a user's directory so that its errors are logged and do not stop the transport. A failed lookup means "no address". */
export const guardDirectory = (directory: PeerDirectory, logger: AnyLogger | undefined): PeerDirectory => ({
  lookup: (nodeId) => askUser(logger, 'directory.lookup', () => directory.lookup(nodeId)) ?? undefined,
  missed: (nodeId, address) =>
    callUser(logger, 'directory.missed', () => directory.missed?.(nodeId, address)),
});
