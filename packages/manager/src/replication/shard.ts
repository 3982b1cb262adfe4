/** A replicated database at this node: the main one or a further shard. */
import { type CallOptions, type Clock, type Done, toPromise } from '@cluster/core';
import { complete } from '@cluster/core/support';
import { wrapStateMachine } from '@cluster/core/support';
import {
  type Database,
  HolderWatch,
  LogParticipant,
  type Participant,
  type StateMachine,
} from '@cluster/transactions';
import type { LogPort } from './ports.ts';
import { Deadline } from '../deadline.ts';
import { managerError } from '../errors.ts';
import type { LongWrites } from './progress/long-writes.ts';
import type { Proposer } from './proposals/proposer.ts';
import { WriteGate } from './write-gate.ts';

export interface ShardOptions {
  /** Name of the database as a participant. */
  readonly name: string;
  /** The number of its Raft group. */
  readonly group: number;
  readonly database: Database;
  readonly clock: Clock;
  readonly position?: number;
}

/** The log of a shard, and the proposer that puts commands into the log exactly once. */
export interface ShardLog {
  readonly log: LogPort;
  readonly proposer: Proposer;
  /** Waits for the verdict on unverified data. Undefined: none is pending. */
  verified?(call: CallOptions): Promise<void> | undefined;
}

export class Shard {
  readonly name: string;
  readonly group: number;
  readonly database: Database;
  /** The database's state machine, watched by `watch`. The log has to use this one. */
  readonly stateMachine: StateMachine;
  /** Its index in the `shards` setting. Only the released `nodeReport` depends on it. */
  readonly position: number;
  readonly watch: HolderWatch;
  readonly gate: WriteGate;
  /** Null before the start, on a gateway, and for a database that does not report long writes. */
  longWrites: LongWrites | null = null;
  /**
   * Another program has changed the data, and the verdict of `unverified-replica.ts` is pending. No result may be based on it meanwhile.
   */
  isUnverified = false;
  readonly #clock: Clock;

  constructor({ name, group, database, clock, position = 0 }: ShardOptions) {
    this.position = position;
    this.name = name;
    this.group = group;
    this.database = database;
    this.#clock = clock;
    this.watch = new HolderWatch(() => database.transactions?.holder() ?? null, clock);
    this.gate = new WriteGate(clock);
    // The backup's own node may learn of the release much later, because it applies nothing while it takes a snapshot.
    this.watch.onChange((_id, before) => before !== null && this.gate.open(before));
    this.stateMachine = wrapStateMachine(this.watch.watching(database.stateMachine), {
      apply: (batch, done, next) => {
        this.longWrites?.progress.watch();
        return next(batch, done);
      },
    });
  }

  /** Waits until the transaction that now holds the write lock has ended, so that others may write. @returns whether there was one. */
  async released(deadline: Pick<Deadline, 'leftMs'>): Promise<boolean> {
    if (this.watch.holderId === null) return false;
    await toPromise<void>((done) => this.watch.released(Math.max(1, deadline.leftMs), done));
    return true;
  }

  /** Waits until the outcome of the transaction that is being decided is visible here. Undefined: there is none. */
  decided(deadline: Deadline): Promise<void> | undefined {
    if (this.watch.preparedId === null) return undefined;
    return toPromise<void>((done) => this.watch.decided(Math.max(1, deadline.leftMs), done));
  }

  /** @param current returns the current Raft log, and throws while this node is not a member. */
  participant(
    current: () => ShardLog,
    {
      callTimeoutMs,
      decisionTimeoutMs,
    }: { readonly callTimeoutMs: number; readonly decisionTimeoutMs: number },
  ): Participant {
    const { transactions } = this.database;
    if (transactions === undefined) return unsupportedParticipant(this.name);
    return new LogParticipant({
      transactions,
      watch: this.watch,
      callTimeoutMs,
      decisionTimeoutMs,
      log: {
        propose: (command, timeoutMs, done) =>
          void complete(async () => {
            const unused = this.longWrites?.lockUnused();
            if (unused !== undefined) await unused;
            const deadline = new Deadline(this.#clock, timeoutMs, undefined);
            return (await current().proposer.propose(command, deadline)).index;
          }, done),
        isOwn: (clientId) => current().proposer.isOwn(clientId),
        barrier: (timeoutMs, done) =>
          void complete(async () => {
            const replica = current();
            const admitted = replica.log.admitRead?.({ timeoutMs });
            if (admitted) await admitted;
            await Promise.all([replica.log.barrier({ timeoutMs }), replica.verified?.({ timeoutMs })]);
          }, done),
      },
    });
  }
}

/** The participant for a database without `transactions`. It refuses every call. The database works as usual otherwise. */
function unsupportedParticipant(name: string): Participant {
  const error = managerError(
    'MANAGER_PARTICIPANT_UNKNOWN',
    `Database ${name} cannot take part in transactions: it does not implement \`transactions\`.`,
  );
  const refuse = (...args: unknown[]): void => (args.at(-1) as Done<never>)({ ok: false, error });
  return { work: refuse, prepare: refuse, finish: refuse, inDoubt: refuse };
}
