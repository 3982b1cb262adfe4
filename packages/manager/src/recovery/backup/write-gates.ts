/** Closes and opens the {@link WriteGate} of every database on all members, for a backup. */
import type { NodeContext } from '../../base/context.ts';
import { Deadline } from '../../base/deadline.ts';
import { handleControl } from '../../network/messaging/control.ts';
import { controlMessages } from '../../network/messaging/control-messages.ts';
import { tryControl } from '../../network/messaging/peer-support.ts';
import type { MessengerComponent } from '../../network/messaging/ports.ts';
import type { Replica } from '../../replication/replica.ts';
import type { Replicas } from '../../replication/replicas.ts';

/** How long a backup waits for a member, and for the writes in flight there. */
const timeoutMs = 1000;

export interface WriteGatesOptions {
  readonly context: NodeContext;
  readonly messenger: MessengerComponent;
  readonly replicas: Pick<Replicas, 'databases'>;
}

export class WriteGates {
  readonly #options: WriteGatesOptions;

  constructor(options: WriteGatesOptions) {
    this.#options = options;
    handleControl(options.messenger, controlMessages.writeGate, ({ lockId, isClosed }) =>
      this.#setHere(lockId, isClosed),
    );
  }

  /** Never rejects: a member may be down. */
  async set(lockId: string, isClosed: boolean, replicas: readonly Replica[]): Promise<void> {
    const { context, messenger } = this.#options;
    const members = replicas
      .map(({ log }) => log.status())
      .flatMap((one) => [...one.voters, ...one.learners]);
    const others = [...new Set(members)].filter((id) => id !== context.nodeId);
    const call = { timeoutMs, failFast: true };
    await Promise.allSettled([
      new Deadline(context.clock, timeoutMs, undefined).limit(
        this.#setHere(lockId, isClosed),
        'MANAGER_QUERY_TIMEOUT',
      ),
      ...others.map((to) => tryControl(messenger, to, controlMessages.writeGate, { lockId, isClosed }, call)),
    ]);
  }

  stop(): void {
    for (const { gate } of this.#options.replicas.databases) gate.stop();
  }

  async #setHere(lockId: string, isClosed: boolean): Promise<void> {
    const gates = this.#options.replicas.databases.map(({ gate }) => gate);
    if (isClosed) await Promise.all(gates.map((gate) => gate.close(lockId)));
    else for (const gate of gates) gate.open(lockId);
  }
}
