/** Callers that send each write many times, at any node and at a client, also concurrently and long after its acknowledgement. */
import { ClusterError, type Prng } from '@cluster/core';
import type { ClientProcess } from '../cluster/client-process.ts';
import { pick } from '../cluster/mix.ts';
import type { NodeProcess } from '../cluster/node-process.ts';
import type { EngineFleet } from './engine-fleet.ts';
import { invariants } from './invariants.ts';

export interface Write {
  readonly group: number;
  /** It is also the idempotency key. */
  readonly element: string;
  readonly paddingBytes: number;
  /** What the first result has said. */
  position?: number;
}

export class Retries {
  readonly writes: Write[] = [];
  isActive = true;
  readonly #fleet: EngineFleet;
  readonly #prng: Prng;
  readonly #client: ClientProcess;

  constructor(fleet: EngineFleet) {
    this.#fleet = fleet;
    this.#prng = fleet.world.prng.fork('retries');
    this.#client = fleet.addService();
  }

  async run(): Promise<void> {
    const [fleet, prng] = [this.#fleet, this.#prng];
    while (this.isActive) {
      const retried = prng.chance(0.3) ? this.writes : this.writes.slice(-5);
      const write = (prng.chance(0.6) ? prng.pick(retried) : undefined) ?? this.#newWrite();
      const caller = this.#anyCaller();
      // Calls of one caller often share a batch.
      for (let count = pick(prng, [1, 1, 2, 3]); count > 0; count--) {
        const other = prng.chance(0.3) ? this.#newWrite(write.group) : write;
        void (prng.chance(0.7) ? caller : this.#anyCaller())?.call(() => this.#send(other));
      }
      await fleet.world.wait(prng.exponential(200));
    }
  }

  #anyCaller(): NodeProcess | ClientProcess | null {
    return this.#prng.chance(0.3) ? this.#client : (this.#prng.pick(this.#fleet.members)?.process ?? null);
  }

  #newWrite(group = pick(this.#prng, [0, ...this.#fleet.groups])): Write {
    const write = { group, element: `e${this.writes.length}`, paddingBytes: pick(this.#prng, [0, 200]) };
    this.writes.push(write);
    return write;
  }

  async #send(write: Write): Promise<void> {
    const [fleet, { world }] = [this.#fleet, this.#fleet];
    const { element, group, paddingBytes } = write;
    const { api } = fleet.host as NodeProcess | ClientProcess;
    fleet.sentAtMs.getOrInsert(element, world.nowMs);
    const isReuse = write.position !== undefined && this.#prng.chance(0.1);
    const params = [element, isReuse ? paddingBytes + 1 : paddingBytes];
    try {
      const options = {
        group,
        params,
        idempotencyKey: element,
        timeoutMs: pick(this.#prng, [20, 3000, 3000]),
      };
      const [position, padding] = (await api.query('APPEND', options)).rows[0] ?? [];
      if (!fleet.isRetained(element)) return;
      if (isReuse) return world.fail(invariants.reuseRefused, `${element} has returned ${String(position)}`);
      world.counters.add(write.position === undefined ? 'write.first' : 'write.retried');
      write.position ??= Number(position);
      if (position !== write.position || String(padding).length !== paddingBytes)
        world.fail(invariants.firstResult, `${element} is at ${write.position} and at ${String(position)}`);
    } catch (error) {
      if (!ClusterError.is(error)) throw error;
      world.counters.add(error.code);
      if (error.code === 'UNLUCKY' && Number(error.details['index']) % 5 !== 0)
        world.fail(invariants.expectedErrors, `${element}: ${JSON.stringify(error.details)}`);
    }
  }
}
