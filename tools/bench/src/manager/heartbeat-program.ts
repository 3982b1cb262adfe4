/** The limit for an idle node: Node with nothing but heartbeats and their answers, over mutual TLS. */
import type { Address } from '@cluster/core';
import { serveParent } from '../process/remote.ts';
import type { Place } from '../transport/contender.ts';
import { pinging } from '../transport/contenders/raw-server.ts';

serveParent({
  lead: async ({ place, everyMs }: { place: Place; everyMs: number }): Promise<Address> =>
    (await pinging(everyMs).listen(place, () => null)).address,
  follow: async ({ place, leader }: { place: Place; leader: Address }): Promise<void> =>
    void (await pinging(0).connect(place, leader, () => undefined)),
  memory: (): number => process.memoryUsage.rss(),
});
