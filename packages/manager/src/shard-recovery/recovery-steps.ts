/** Carries out the effects of `shard-recovery.machine.ts` for one recovery. */
import { Prng } from '@cluster/core';
import { Deadline } from '../deadline.ts';
import { asClusterError, codeOf, managerError } from '../errors.ts';
import { unwrap } from '../messaging/control.ts';
import { controlMessages } from '../messaging/control-messages.ts';
import { orThrow, tryControl } from '../messaging/peer-support.ts';
import type { RecoveryStep, SurvivorReport } from '../messaging/recovery-schemas.ts';
import { Silence } from '../messaging/silence.ts';
import { mainGroup } from '../replication/durable-state.ts';
import { cannotHost } from '../replication/hosting/ports.ts';
import type { Generations } from './generations.ts';
import {
  bestSurvivor,
  isCoveredBy,
  type ShardRecoveryOptions,
  type ShardRecoveryPlan,
  type SurvivorReports,
  survivorsIn,
} from './recovery-plan.ts';
import { stepMs } from './recovery-server.ts';
import { type SurveyParts, surveyShard, withoutDetails } from './recovery-survey.ts';
import { LogCopy } from './set-aside-adapter.ts';
import type { ShardRecoveryEvent } from './shard-recovery.machine.ts';

/** A step may copy a whole database. Pings tell whether its node is alive. */
const copyTimeoutMs = 24 * 3_600_000;
const silenceMs = 10_000;
const retryMs = 200;

export class RecoverySteps {
  /** The confirmed plan at first, and in the end what was done. */
  plan: ShardRecoveryPlan;
  readonly #parts: SurveyParts;
  readonly #generations: Generations | null;
  readonly #options: ShardRecoveryOptions;
  readonly #silence: Silence;
  /** The generation that is replaced, and the log ID of the next. */
  readonly #next: Pick<RecoveryStep, 'generation' | 'group' | 'log'>;
  #reachable: readonly string[] = [];
  #fenced: SurvivorReports = new Map();

  constructor(
    parts: SurveyParts,
    generations: Generations | null,
    plan: ShardRecoveryPlan,
    options: ShardRecoveryOptions,
  ) {
    const { clock, nodeId, uniqueId, wallClock } = parts.context;
    this.plan = plan;
    this.#parts = parts;
    this.#generations = generations;
    this.#options = options;
    this.#silence = new Silence(clock, parts.messenger, silenceMs);
    const prng = Prng.fromSeed(Math.floor(wallClock.nowMs()), `${nodeId} ${uniqueId?.()}`);
    this.#next = { group: plan.group, generation: plan.generation, log: LogCopy.drawLogId(plan.log, prng) };
  }

  async planAgain(): Promise<ShardRecoveryEvent> {
    const { plan, reachable } = await surveyShard(this.#parts, this.plan.group, this.#options);
    const isAsConfirmed = isCoveredBy(plan, this.plan);
    this.plan = plan;
    this.#reachable = reachable;
    return { type: 'PLANNED', isAsConfirmed };
  }

  async revokeHosts(): Promise<ShardRecoveryEvent> {
    for (const id of this.plan.revokes)
      await this.#parts.revocations?.change(`node/${id}`, true, this.#deadline());
    return { type: 'REVOKED' };
  }

  async setReplicasAside(): Promise<ShardRecoveryEvent> {
    const { generation, group, log, revokes: revoked } = this.plan;
    const request = { step: 'fence', group, generation, log, revoked } as const;
    this.#fenced = new Map(
      await Promise.all(this.#reachable.map(async (id) => [id, await this.#ask(id, request)] as const)),
    );
    return { type: 'FENCED' };
  }

  async stageLog(): Promise<ShardRecoveryEvent> {
    const { backup, from } = this.#options;
    const { generation, group, log } = this.#next;
    const { source } = this.plan;
    const host = this.#generations?.of(group);
    if (source.type === 'survivor') {
      // A replica may have advanced between the survey and its stop.
      const stopped = survivorsIn(this.#fenced, source.log).filter(
        (one) => one.log === source.log && one.directory !== null,
      );
      const best = bestSurvivor(group, stopped, from);
      this.plan = { ...this.plan, source: { type: 'survivor', ...withoutDetails(best) } };
      await this.#ask(best.nodeId, { ...this.#next, step: 'stage', directory: best.directory as string });
    } else if (backup === undefined || host === undefined) await cannotHost(group);
    else
      await host.stage({ type: 'staged', generation, log, survivor: null }, (copy) =>
        copy.restoreFrom(
          backup(),
          { index: source.lastIndex, timeMs: source.timeMs },
          { nodeId: source.nodeId, log },
        ),
      );
    return { type: 'STAGED' };
  }

  async recordGeneration(): Promise<ShardRecoveryEvent> {
    const { context, logs } = this.#parts;
    for (const deadline = this.#deadline(); ; await deadline.sleep(retryMs)) {
      deadline.check('MANAGER_NO_LEADER');
      try {
        await this.#ask(logs.get(mainGroup)?.status().leaderId ?? context.nodeId, {
          ...this.#next,
          step: 'record',
        });
        return { type: 'RECORDED' };
      } catch (error) {
        if (codeOf((error as Error).cause) === 'MANAGER_ROSTER_CHANGED') throw error;
      }
    }
  }

  async installLog(): Promise<ShardRecoveryEvent> {
    const { prepared } = await this.#ask(this.plan.source.nodeId, { ...this.#next, step: 'install' });
    this.plan = { ...this.plan, inDoubt: [...new Set([...this.plan.inDoubt, ...prepared])] };
    return { type: 'INSTALLED' };
  }

  async #ask(to: string, request: RecoveryStep): Promise<SurvivorReport> {
    const { context, messenger } = this.#parts;
    const { signal } = this.#options;
    const send = async (abort: AbortSignal | undefined): Promise<SurvivorReport> =>
      unwrap(
        orThrow(
          await tryControl(messenger, to, controlMessages.recoveryStep, request, {
            timeoutMs: copyTimeoutMs,
            signal: abort,
          }),
        ),
      );
    return (to === context.nodeId ? send(signal) : this.#silence.unlessSilent(to, signal, send)).catch(
      (cause: unknown) => {
        throw managerError(
          'MANAGER_RECOVERY_UNFINISHED',
          `Step "${request.step}" failed on ${to}: ${asClusterError(cause).message}`,
          { cause },
        );
      },
    );
  }

  #deadline(): Deadline {
    return new Deadline(this.#parts.context.clock, stepMs, this.#options.signal);
  }
}
