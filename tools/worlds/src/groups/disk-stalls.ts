/**
 * A simulated disk stalls one sync in a hundred, and a slow disk can then take many seconds. That is a fault, but the fault script
 * neither causes nor ends it.
 */
import type { Disk } from '@cluster/core';
import type { World } from '@cluster/sim';
import { interceptSyncs } from '../raft/intercept-syncs.ts';
import { type Scenario, until } from '../scenario.ts';

const syncMsMax = 60_000;

export class DiskStalls {
  readonly #world: World;
  /** By node: the syncs that its latest process has in flight. */
  readonly #inFlight = new Map<string, Set<symbol>>();

  constructor(world: World) {
    this.#world = world;
  }

  /** The disk for a new process of this node. */
  watch(node: string, disk: Disk): Disk {
    const syncs = new Set<symbol>();
    this.#inFlight.set(node, syncs);
    return interceptSyncs(disk, (done, sync) => {
      const id = Symbol(node);
      syncs.add(id);
      sync((outcome) => {
        syncs.delete(id);
        done(outcome);
      });
    });
  }

  /** Stalls no further sync, and waits for those in flight. */
  *end(): Scenario {
    const world = this.#world;
    for (const node of this.#inFlight.keys()) Object.assign(world.diskOf(node).options, { stallRate: 0 });
    const awaited = [...this.#inFlight].flatMap(([node, syncs]) => [...syncs].map((id) => ({ node, id })));
    const pending = (): string | undefined =>
      awaited.find(({ node, id }) => this.#inFlight.get(node)?.has(id))?.node;
    if (!(yield* until(() => pending() === undefined, syncMsMax)))
      world.fail('a sync completes', `at ${pending()}, not within ${syncMsMax} ms`);
  }
}
