/**
 * Simulates a lease in a replicated log. All requests have one order, and each node has a replica that applies them late, restarts
 * from the beginning or from a snapshot, and measures time with the clock of its node. Requests may be lost, seconds late, or
 * duplicated.
 */
import type { Clock, Done } from '@cluster/core';
import type { NodePorts, World } from '@cluster/sim';
import type { LeasePort } from '@cluster/swim';
import { LeaseReplica, LoggedLease } from '@cluster/swim/internal';

/** A replica of the lease, which a planted bug can replace. */
export interface ReplicaLike {
  apply(index: number, command: Uint8Array): Uint8Array;
  image(): Uint8Array;
  install(image: Uint8Array): boolean;
}

export interface LeaseLogOptions {
  readonly world: World;
  readonly outlastMs: number;
  /** Whether a node reaches the log. */
  readonly reached: (node: string) => boolean;
  readonly replica?: ((clock: Clock) => ReplicaLike) | undefined;
}

const lossRate = 0.05;
const lateRate = 0.03;
const twiceRate = 0.05;
const lateMs = 3000;
const imageRate = 0.5;

export class LeaseLog {
  readonly #options: LeaseLogOptions;
  readonly #commands: Uint8Array[] = [];
  /** By index: the response of the first replica that has applied it. */
  readonly #answers: string[] = [];
  /** The latest snapshot of a replica, and its index. */
  #image: { readonly index: number; readonly bytes: Uint8Array } | null = null;

  constructor(options: LeaseLogOptions) {
    this.#options = options;
  }

  /** The lease port of one process. */
  leasePort({ name, clock }: NodePorts): LeasePort {
    const { world, outlastMs, reached } = this.#options;
    const replica = this.#options.replica?.(clock) ?? new LeaseReplica();
    const waiting = new Map<number, Done<Uint8Array>>();
    let appliedIndex = 0;
    const lease = new LoggedLease({
      clock,
      outlastMs,
      propose: (command, done) => {
        if (!reached(name) || world.prng.chance(lossRate)) return;
        const isLate = world.prng.chance(lateRate);
        // An event of the world, and not of the process: the request is in the network, and arrives even if its sender crashes.
        world.after(world.prng.float() * (isLate ? lateMs : 5), () => {
          if (isLate) world.counters.add('lateLeaseRequests');
          waiting.set(this.#commands.push(command), done);
          if (world.prng.chance(twiceRate)) this.#commands.push(command);
        });
      },
    });
    const image = this.#image;
    if (image !== null && world.prng.chance(imageRate)) {
      replica.install(image.bytes);
      appliedIndex = image.index;
      lease.applied(appliedIndex);
      world.counters.add('leaseImages');
    }
    const follow = (): void => {
      clock.setTimer(1 + world.prng.float() * 10, follow);
      if (!reached(name)) return;
      while (appliedIndex < this.#commands.length) {
        const command = this.#commands[appliedIndex++] as Uint8Array;
        const answer = replica.apply(appliedIndex, command);
        lease.applied(appliedIndex);
        this.#compare(name, appliedIndex, answer);
        waiting.get(appliedIndex)?.({ ok: true, value: answer });
        waiting.delete(appliedIndex);
      }
      if (this.#image === null || appliedIndex > this.#image.index + 100)
        this.#image = { index: appliedIndex, bytes: replica.image() };
    };
    follow();
    return lease;
  }

  #compare(name: string, index: number, answer: Uint8Array): void {
    const text = new TextDecoder().decode(answer);
    const expected = (this.#answers[index] ??= text);
    if (expected !== text)
      this.#options.world.fail(
        'every replica of the lease says the same',
        `at ${index} ${name} says ${text}, and another said ${expected}`,
      );
  }
}
