/** The recovery of single shards at a running node: runs `shard-recovery.machine.ts`, and takes part in the recoveries of other nodes. */
import { type ClusterError, Driver, MachineCore, type MachineEffect } from '@cluster/core';
import { LazySignal } from '@cluster/core/support';
import { asClusterError, managerError } from '../../base/errors.ts';
import { numberedShard } from '../../replication/catalogue/catalogue.ts';
import { majorityHasPassed } from './entry-skip.ts';
import { Generations } from './generations.ts';
import { refusal, type ShardRecoveryOptions, type ShardRecoveryPlan } from './recovery-plan.ts';
import { serveRecovery } from './recovery-server.ts';
import { RecoverySteps } from './recovery-steps.ts';
import { type SurveyParts, surveyShard } from './recovery-survey.ts';
import { type ShardRecoveryEvent, shardRecoveryMachine } from './shard-recovery.machine.ts';

export interface ShardRecoveryParts extends SurveyParts {
  readonly onBug: (error: unknown) => void;
}

interface Run {
  readonly steps: RecoverySteps;
  readonly resolve: (done: ShardRecoveryPlan) => void;
  readonly reject: (error: unknown) => void;
  failure?: ClusterError;
}

type Effect = MachineEffect<typeof shardRecoveryMachine>;

export class ShardRecovery {
  readonly #parts: ShardRecoveryParts;
  readonly #generations: Generations | null;
  readonly #drivers = new Map<number, Driver<ShardRecoveryEvent, Effect>>();
  readonly #runs = new Map<number, Run>();
  readonly #stopping = new LazySignal();

  constructor(parts: ShardRecoveryParts) {
    this.#parts = parts;
    const {
      context,
      databases,
      logs,
      shardHost: { files },
    } = parts;
    const groups = databases.flatMap(({ group, isCounted }) => (isCounted && logs.has(group) ? group : []));
    const isHost = files !== undefined && groups.length > 0 && context.config.dataDir !== undefined;
    this.#generations = isHost ? new Generations({ ...parts, files }, groups) : null;
    serveRecovery(parts, this.#generations);
  }

  noteUncommittedLog(group: number, log: string): void {
    this.#generations?.of(group)?.noteUncommittedLog(log);
  }

  async plan(group: number, options: ShardRecoveryOptions): Promise<ShardRecoveryPlan> {
    return (await surveyShard(this.#parts, group, options)).plan;
  }

  async recover(plan: ShardRecoveryPlan, options: ShardRecoveryOptions): Promise<ShardRecoveryPlan> {
    const { group } = plan;
    if (this.#runs.has(group))
      throw refusal(group, 'this node is recovering it already', 'Wait for that recovery.');
    const signal = new LazySignal();
    const unfollows = [signal.follow(options.signal), signal.follow(this.#stopping)];
    try {
      return await new Promise((resolve, reject) => {
        const steps = new RecoverySteps(this.#parts, this.#generations, plan, { ...options, signal });
        this.#runs.set(group, { steps, resolve, reject });
        this.#driverOf(group).dispatch({ type: 'CONFIRMED' });
      });
    } finally {
      this.#runs.delete(group);
      for (const unfollow of unfollows) unfollow();
    }
  }

  /**
   * Ends the hold of the local replica, and opens it again if it has failed. If that was tried before, and a majority is past the entry, a
   * snapshot takes the replica past it instead. @returns whether it was held or had failed.
   */
  async retry(group: number): Promise<boolean> {
    const { context, shardHost } = this.#parts;
    if (this.#generations?.of(group) === undefined)
      throw refusal(
        group,
        'this node does not host it as a shard of `shards: { count, open }` in a data directory',
        'Restart the node instead.',
      );
    return shardHost.exclusively(group, async (replica) => {
      const isRepaired = await this.#needsRepair(group);
      if (isRepaired) shardHost.guard?.repairAtHold?.(group);
      const wasHeld = isRepaired || (await shardHost.guard?.release(group)) === true;
      // The majority that had the snapshot is gone, so this replica may be the last one.
      const waitsInVain = !isRepaired && shardHost.guard?.awaitsSnapshot?.(group) === true;
      if (shardHost.stateOf(group) !== 'failed' && !waitsInVain) return wasHeld;
      context.logger.log('info', 'retrying a failed replica', { group });
      await replica.close();
      await replica.open();
      return true;
    });
  }

  stop(): void {
    this.#stopping.abort();
    this.#generations?.stop();
    for (const driver of this.#drivers.values()) driver.stop();
    for (const { reject } of this.#runs.values())
      reject(
        managerError('MANAGER_RECOVERY_UNFINISHED', 'This node stopped during the recovery.', {
          stateChanged: true,
        }),
      );
  }

  async #needsRepair(group: number): Promise<boolean> {
    const { logs, messenger, shardHost } = this.#parts;
    const index = shardHost.guard?.heldAgain?.(group) ?? null;
    const { log, voters = [] } = logs.get(group)?.status() ?? {};
    return index !== null && log != null && majorityHasPassed(messenger, { group, log }, voters, index);
  }

  #driverOf(group: number): Driver<ShardRecoveryEvent, Effect> {
    const known = this.#drivers.get(group);
    if (known !== undefined) return known;
    const {
      context: { clock, nodeId, tracer },
      onBug,
    } = this.#parts;
    const core = new MachineCore(shardRecoveryMachine);
    const driver = new Driver<ShardRecoveryEvent, Effect>({
      node: nodeId,
      name: `shardRecovery:${group}`,
      completions: {
        PLANNED: ['planAgain'],
        HELD: ['holdReplicas'],
        REVOKED: ['revokeHosts'],
        FENCED: ['setReplicasAside'],
        STAGED: ['stageLog'],
        PAUSED: ['pauseVoters'],
        STOPPED: ['stopVoters'],
        CANCELLED: ['cancel'],
        RECORDED: ['recordGeneration'],
        INSTALLED: ['installLog'],
      },
      core,
      clock,
      tracer,
      onBug,
      view: () => ({ group, recovery: core.state || 'idle' }),
      execute: (effect) => this.#execute(group, this.#runs.get(group) as Run, effect),
    });
    this.#drivers.set(group, driver);
    return driver;
  }

  #execute(group: number, run: Run, { type }: Effect): void {
    const { reject, resolve, steps } = run;
    const cause = run.failure ?? steps.shortfall;
    const { logger } = this.#parts.context;
    if (type === 'reportRefusal') return reject(cause);
    if (type === 'reportOutdatedPlan')
      return reject(
        refusal(
          group,
          'the cluster has changed since the plan was made',
          'Review a new plan. No state changed.',
        ),
      );
    if (type === 'reportUnfinished') {
      const message = `The recovery of ${numberedShard(group).name} has not finished. ${cause?.message}`;
      return reject(managerError('MANAGER_RECOVERY_UNFINISHED', message, { cause, stateChanged: true }));
    }
    if (type === 'reportRecovered') {
      const { generation, inDoubt, revokes, skip, source } = steps.plan;
      if (skip?.appliedOn.length === 0)
        logger.log('warn', 'skipped an entry of a shard: its writes have failed', {
          group,
          index: skip.index,
        });
      logger.log('warn', 'recovered a shard: later writes are lost', {
        group,
        generation: generation + 1,
        source,
        revoked: revokes,
        inDoubt,
      });
      return resolve(steps.plan);
    }
    logger.log('info', 'recovering a shard', { group, step: type });
    void steps[type]()
      .catch((error: unknown): ShardRecoveryEvent => ({
        type: 'STEP_FAILED',
        code: (run.failure = asClusterError(error)).code,
      }))
      .then((event) => this.#driverOf(group).dispatch(event));
  }
}
