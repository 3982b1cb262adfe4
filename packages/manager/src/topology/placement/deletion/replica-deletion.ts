/** Runs `deletion.machine.ts` for this node's replica of one shard. */
import { Driver, MachineCore, type MachineEffect } from '@cluster/core';
import { assert, describeError } from '@cluster/core/support';
import type { NodeContext } from '../../../base/context.ts';
import type { DeletionRequest, DeletionResponse } from '../../../network/messaging/deletion-schemas.ts';
import { numberedShard } from '../../../replication/catalogue/catalogue.ts';
import type { HeldReplica, ReplicaPosition, ShardHostComponent } from '../../../replication/hosting/ports.ts';
import type { ReplicaLineage } from '../../../replication/lineage/replica-lineage.ts';
import type { LogPort } from '../../../replication/ports.ts';
import { continuesConfiguration, type Refusal, refusals } from './deletion-rule.ts';
import { type DeletionEvent, deletionMachine } from './deletion.machine.ts';
import type { KeptReplicas } from './kept-replicas.ts';

export interface ReplicaDeletionOptions {
  readonly context: Pick<NodeContext, 'clock' | 'logger' | 'nodeId' | 'tracer'>;
  readonly group: number;
  readonly log: Pick<LogPort, 'barrier' | 'lastTerm' | 'status'>;
  readonly lineage: Pick<ReplicaLineage, 'ended' | 'history' | 'proofAt' | 'setAsideReason'>;
  readonly kept: Pick<KeptReplicas, 'add'>;
  readonly shardHost: Pick<ShardHostComponent, 'exclusively' | 'stateOf'>;
  /** What suggests that this node was removed from the shard, as a value to compare; null if nothing does. */
  readonly suspicion: () => string | null;
  /** Resolves to the verdict of the shard's leader. */
  readonly ask: (request: DeletionRequest) => Promise<DeletionResponse>;
  /** The voters of the shard, as a node has reported them. */
  readonly votersAt: (nodeId: string) => readonly string[];
  readonly isBackingUp: () => boolean;
  /** The shard has removed a replica that has committed nothing, and whose stored log ID is not the leader's. */
  readonly onUncommittedLog: (group: number, log: string) => void;
  readonly onBug: (error: unknown) => void;
}

type Effect = MachineEffect<typeof deletionMachine>;

/** These do not pass by themselves. */
const lasting: readonly string[] = ['otherLog', 'ahead', 'unproved'] satisfies Refusal[];
const barrierMs = 1000;
const setAsideReasons = {
  forked: 'its history has forked from that of the shard, as after a start on an old copy of the disk',
  unprovable:
    "it cannot be compared with the leader's history: it is unreadable, has missed too many elections, or was stored by 0.8 and has missed several moves",
} as const;

export class ReplicaDeletion {
  readonly #options: ReplicaDeletionOptions;
  readonly #core = new MachineCore(deletionMachine);
  readonly #driver: Driver<DeletionEvent, Effect>;
  #held: { readonly replica: HeldReplica; readonly unlock: () => void } | null = null;
  /** The last call on the held replica, for which the stop of the node has to wait. */
  #operation: Promise<unknown> = Promise.resolve();
  /** When the replica was last closed. One that cannot be opened has no other. */
  #position: ReplicaPosition | null = null;
  /** Of the replica's own configuration, before it was closed. Null: it has not been seen open. */
  #voters: readonly string[] | null = null;
  #suspicion: string | null = null;
  #warned: string | null = null;
  #isStopped = false;

  constructor(options: ReplicaDeletionOptions) {
    this.#options = options;
    const { context, group, onBug } = options;
    this.#driver = new Driver({
      node: context.nodeId,
      name: `deletion:${group}`,
      completions: {
        DRY_RUN_PASSED: ['requestDryRun'],
        CLOSED: ['closeReplica'],
        CONFIRMED: ['requestPermit'],
        REOPENED: ['reopenReplica'],
        UNPROVABLE: ['requestPermit'],
        DELETED: ['deleteReplica', 'setReplicaAside'],
      },
      core: this.#core,
      clock: context.clock,
      tracer: context.tracer,
      onBug,
      view: () => ({ deletion: this.#state }),
      explain: () => ({ subject: numberedShard(group).name }),
      execute: (effect) => this.#execute(effect),
    });
  }

  /** Call it when the suspicion may have changed. */
  check(): void {
    if (this.#state !== 'idle' && this.#state !== 'waiting') return;
    const suspicion = this.#options.suspicion();
    if (suspicion === null || (this.#state === 'waiting' && suspicion === this.#suspicion)) return;
    this.#suspicion = suspicion;
    this.#position = null;
    this.#driver.dispatch({ type: 'SUSPECTED', isEmpty: this.#options.log.status().lastIndex === 0 });
  }

  stop(): void {
    this.#isStopped = true;
    this.#driver.stop();
    this.#held?.unlock();
  }

  get #state(): string {
    return this.#core.state || 'idle';
  }

  #execute({ type }: Effect): void {
    if (type === 'requestDryRun') this.#complete(this.#dryRun());
    else if (type === 'closeReplica') this.#complete(this.#close());
    else if (type === 'requestPermit') this.#complete(this.#confirm());
    else if (type === 'deleteReplica') this.#complete(this.#delete());
    else if (type === 'setReplicaAside') this.#complete(this.#setAside());
    else if (type === 'removeFiles') this.#complete(this.#removeFiles());
    else if (type === 'reopenReplica')
      this.#complete(this.#withReplica((replica) => replica.open().then(() => ({ type: 'REOPENED' }))));
    else if (type === 'unlockReplica') {
      this.#held?.unlock();
      this.#held = null;
    }
  }

  #complete(step: Promise<DeletionEvent>): void {
    step.then((event) => this.#completed(event)).catch(this.#options.onBug);
  }

  #completed(event: DeletionEvent): void {
    if (this.#isStopped) return;
    this.#driver.dispatch(event);
    if (this.#state !== 'idle') return;
    this.#position = this.#voters = this.#warned = null;
    this.check();
  }

  async #dryRun(): Promise<DeletionEvent> {
    const { group, isBackingUp, lineage, log, suspicion } = this.#options;
    if (suspicion() === null) return { type: 'DISMISSED' };
    if (isBackingUp()) return { type: 'REFUSED', reason: 'a backup may be reading the replica' };
    const { commitIndex, lastIndex, log: id, term, voters } = log.status();
    // A replica that has failed to reopen shows none.
    if (voters.length > 0 || lineage.history !== null) this.#voters = voters;
    const running = { term, commitIndex, lastTerm: log.lastTerm?.() ?? 0 };
    // Until the log ID is committed, only the stored log shows it.
    const replica =
      id == null
        ? (this.#position ?? { ...running, log: null, isEmpty: true })
        : { ...running, log: id, isEmpty: lastIndex === 0 };
    const event = await this.#decide({ group, isDryRun: true, replica });
    return event.type === 'REFUSED' ? event : { type: 'DRY_RUN_PASSED' };
  }

  /** The leader's verdict counts only together with its history. */
  async #decide(request: DeletionRequest): Promise<DeletionEvent> {
    const { ask, context, lineage, votersAt } = this.#options;
    if (lineage.setAsideReason !== null) return { type: 'UNPROVABLE' };
    const { leaderId, verdict } = await ask(request);
    if (verdict === 'confirmed' && request.replica.isEmpty) return { type: 'CONFIRMED' };
    if (leaderId === null || (verdict !== 'confirmed' && verdict !== 'ahead')) return this.#refused(verdict);
    const proof = await lineage.proofAt(leaderId);
    if (proof !== 'proved' && request.isDryRun && (await this.#hasOwnLeader()))
      return this.#refused('listed');
    if (proof === 'unprovable') return { type: 'UNPROVABLE' };
    if (verdict === 'ahead') return this.#refused(verdict);
    if (proof === 'unproved') return this.#refused(proof);
    const voters = votersAt(leaderId);
    const continues = this.#voters !== null && continuesConfiguration(context.nodeId, this.#voters, voters);
    if (proof === 'proved' || continues) return { type: 'CONFIRMED' };
    // A leader that has not reported its voters yet will do so, and one without a number of replicas may get it. Otherwise no more evidence can come.
    return proof === 'assumed' && voters.length > 0 ? { type: 'UNPROVABLE' } : this.#refused('unproved');
  }

  /** Whether a quorum still counts on this replica, so that the node which says otherwise leads a fork. */
  async #hasOwnLeader(): Promise<boolean> {
    const { log } = this.#options;
    if (log.status().leaderId === null || log.status().standing === 'none') return false;
    return log.barrier({ timeoutMs: barrierMs }).then(
      () => log.status().standing !== 'none',
      () => false,
    );
  }

  async #close(): Promise<DeletionEvent> {
    await this.#lock();
    // Another operation may have come first.
    if (this.#held === null || this.#isStopped || this.#options.suspicion() === null)
      return { type: 'DISMISSED' };
    return this.#withReplica(async (replica) => {
      this.#position = await replica.close();
      return { type: this.#position === null ? 'DISMISSED' : 'CLOSED' };
    });
  }

  #confirm(): Promise<DeletionEvent> {
    const { group } = this.#options;
    assert(this.#position !== null, 'a replica is closed before its deletion is requested');
    return this.#decide({ group, isDryRun: false, replica: this.#position });
  }

  #setAside(): Promise<DeletionEvent> {
    const { context, group, kept, lineage } = this.#options;
    const reason = lineage.setAsideReason ?? 'unprovable';
    return this.#withReplica(async (replica) => {
      const directory = await kept.add(group, replica, reason);
      lineage.ended();
      context.logger.log('error', 'set a replica aside that may have writes which its shard lacks', {
        group,
        directory,
        reason: setAsideReasons[reason],
        advice: `a leader refills the replica; if the shard has no quorum, start its other hosts, or run \`cluster recover --shard ${group}\``,
      });
      return { type: 'DELETED' };
    });
  }

  #delete(): Promise<DeletionEvent> {
    const { context, group, lineage } = this.#options;
    return this.#withReplica(async (replica) => {
      await replica.delete({ isConfirmed: true });
      lineage.ended();
      context.logger.log('info', 'deleted a replica that its shard no longer needs', { group });
      return { type: 'DELETED' };
    });
  }

  #removeFiles(): Promise<DeletionEvent> {
    const { group, shardHost } = this.#options;
    return shardHost
      .exclusively(group, async (replica): Promise<DeletionEvent> => {
        if (shardHost.stateOf(group) === 'absent') await replica.delete();
        return { type: 'DELETED' };
      })
      .catch((error: unknown) => this.#failed(error));
  }

  /** Resolves once the replica is held, or the storage has closed. */
  #lock(): Promise<void> {
    const { group, shardHost } = this.#options;
    return new Promise((resolve) => {
      const hold = async (replica: HeldReplica): Promise<void> => {
        if (this.#isStopped) return;
        await new Promise<void>((unlock) => {
          this.#held = { replica, unlock };
          resolve();
        });
        await this.#operation;
      };
      shardHost.exclusively(group, hold).then(resolve, () => resolve());
    });
  }

  #withReplica(use: (replica: HeldReplica) => Promise<DeletionEvent>): Promise<DeletionEvent> {
    assert(this.#held !== null, 'a replica is held throughout an attempt to delete it');
    return (this.#operation = use(this.#held.replica).catch((error: unknown) => this.#failed(error)));
  }

  #refused(verdict: string): DeletionEvent {
    const reason = Object.hasOwn(refusals, verdict) ? refusals[verdict as Refusal] : verdict;
    if (verdict === 'listed') this.#position = null;
    const { commitIndex, log = null } = this.#position ?? {};
    if (verdict === 'otherLog' && commitIndex === 0 && log !== null)
      this.#options.onUncommittedLog(this.#options.group, log);
    else if (lasting.includes(verdict))
      this.#warn('keeping a replica that was removed from its shard', reason);
    return { type: 'REFUSED', reason };
  }

  #failed(error: unknown): DeletionEvent {
    const { group, shardHost } = this.#options;
    const reason = describeError(error);
    this.#warn('cannot delete a replica that was removed from its shard', reason);
    return { type: 'FAILED', reason, hasTombstone: shardHost.stateOf(group) === 'absent' };
  }

  #warn(message: string, reason: string): void {
    const { context, group } = this.#options;
    if (reason !== this.#warned && !this.#isStopped) context.logger.log('warn', message, { group, reason });
    this.#warned = reason;
  }
}
