/** A cluster forms without shards, and gets them from a StatefulSet's rollout, which knows only readiness and graceful stops. */
import type { Machine } from '../cluster/machine.ts';
import { readinessProblem } from './convergence.ts';
import type { Fleet } from './fleet.ts';
import { invariants } from './invariants.ts';
import { provide } from './operations.ts';

const minReadyMs = 3000;

/** Starts the hosts. The new pods come first. Each old one is restarted once all updated pods are ready. */
export async function addShards(fleet: Fleet): Promise<void> {
  const { mix, prng, world } = fleet;
  const updated = new Set<Machine>();
  const whenReady = (hosts: readonly Machine[]): Promise<void> =>
    fleet.expect(invariants.serves, () => readinessProblem(hosts));
  fleet.lacksShards = () => true;
  provide(fleet, prng.between(mix.voters, mix.nodes));
  const old = fleet.hosts;
  await whenReady(old);
  await fleet.expect(invariants.converges, () =>
    fleet.observer.votersOf(0).length === mix.voters ? null : 'the main group lacks voters',
  );
  fleet.strike('addShards', `${old.length} of ${mix.nodes} hosts run`);
  fleet.lacksShards = (host) => old.includes(host) && !updated.has(host);
  provide(fleet, mix.nodes);
  for (const host of fleet.hosts) if (!old.includes(host)) updated.add(host);
  for (const host of prng.shuffle([...old])) {
    await whenReady([...updated]);
    await world.wait(minReadyMs);
    await whenReady([...updated]);
    await host.shutDown();
    updated.add(host);
    host.start();
  }
}
