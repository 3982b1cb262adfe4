/** Planted bugs in distributed locks. The checker has to find each of them. */
import type { NodeLeaseChange } from '@cluster/leases';
import { claimsWith } from './claims-part.ts';
import type { ManagerNode } from './frame.ts';
import { leases } from './leases-part.ts';
import type { ManagerMutant } from './manager-world.ts';

type KeptLease = ManagerNode['coordination']['lease'];

/** Reports a lapse only once the lease has ended and this node has learned of it. */
const neverLapses = (lease: KeptLease): KeptLease =>
  new Proxy(lease, {
    get: (target, key) => {
      if (key === 'isHeld') return () => target.id !== null;
      if (key === 'onChange')
        return (listener: (change: NodeLeaseChange) => void) =>
          target.onChange((change) => {
            if (change.type !== 'lapsed') listener(change);
          });
      const value: unknown = Reflect.get(target, key, target);
      return typeof value === 'function' ? value.bind(target) : value;
    },
  });

/** A process that was paused or partitioned keeps using the locks that it held. */
export const lapseIgnored: ManagerMutant = {
  name: 'a holder goes on when the lease of its node does not count',
  parts: [leases, claimsWith({ lease: neverLapses })],
};
