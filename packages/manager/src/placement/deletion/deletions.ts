/** Finds the replicas of a node that their shards may no longer need, and the leaders that decide this. It is silent while there are none. */
import type { TimerHandle } from '@cluster/core';
import type { CompleteContext } from '../../context.ts';
import { controlMessages } from '../../messaging/control-messages.ts';
import type { DeletionRequest } from '../../messaging/deletion-schemas.ts';
import { tryControl } from '../../messaging/peer-support.ts';
import type { MessengerComponent } from '../../messaging/ports.ts';
import type { CatalogueComponent } from '../../replication/catalogue/ports.ts';
import { shardsIn } from '../../replication/durable-state.ts';
import type { ShardHostComponent } from '../../replication/hosting/ports.ts';
import type { LeadershipTransfers } from '../../replication/leadership-transfers.ts';
import type { CompleteLog } from '../../replication/ports.ts';
import type { VoterReports } from '../../replication/voter-reports.ts';
import { permitTimeoutMs, serveDeletionPermits } from './deletion-permits.ts';
import { ReplicaDeletion } from './replica-deletion.ts';

export interface DeletionsOptions {
  readonly context: CompleteContext;
  readonly catalogue: Pick<CatalogueComponent, 'confirmed' | 'hostsEveryShard' | 'onChange'>;
  readonly logs: ReadonlyMap<number, CompleteLog>;
  readonly messenger: MessengerComponent;
  readonly reports: Pick<VoterReports, 'configurationOf' | 'hosts' | 'onReport'>;
  readonly shardHost: ShardHostComponent;
  readonly transfers: LeadershipTransfers;
  readonly isBackingUp: () => boolean;
  /** The shard has removed a replica that has committed nothing, and whose stored log ID is not the leader's. */
  readonly onUncommittedLog: (group: number, log: string) => void;
  readonly onBug: (error: unknown) => void;
}

const coalescingMs = 250;

export class Deletions {
  readonly #options: DeletionsOptions;
  readonly #logs: ReadonlyMap<number, CompleteLog>;
  readonly #deletions = new Map<number, ReplicaDeletion>();
  #timer: TimerHandle | null = null;
  #isStopped = false;

  constructor(options: DeletionsOptions) {
    this.#options = options;
    const { catalogue, context, reports, shardHost } = options;
    const logs = (this.#logs = new Map(shardsIn(options.logs)));
    serveDeletionPermits({ ...options, clock: context.clock, logs });
    const checkSoon = (): void => {
      if (this.#isStopped || catalogue.hostsEveryShard) return;
      this.#timer ??= context.clock.setTimer(coalescingMs, () => this.#check());
    };
    catalogue.onChange(checkSoon);
    reports.onReport(checkSoon);
    shardHost.onChange(checkSoon);
    for (const log of logs.values()) log.onEvent(checkSoon);
    checkSoon();
  }

  stop(): void {
    this.#isStopped = true;
    this.#timer?.cancel();
    for (const deletion of this.#deletions.values()) deletion.stop();
  }

  #check(): void {
    this.#timer = null;
    for (const [group, log] of this.#logs) {
      const suspicion = (): string | null => this.#suspicion(group, log);
      if (!this.#deletions.has(group) && suspicion() !== null) {
        let attempts = 0;
        const ask = (request: DeletionRequest): Promise<string> =>
          this.#ask(request, request.isDryRun ? ++attempts : attempts);
        this.#deletions.set(group, new ReplicaDeletion({ ...this.#options, group, log, suspicion, ask }));
      }
      this.#deletions.get(group)?.check();
    }
  }

  /** Raft may never tell a removed replica: a learner does not campaign, nor does a quiesced or failed voter. */
  #suspicion(group: number, log: CompleteLog): string | null {
    const { catalogue, context, reports, shardHost } = this.#options;
    const state = shardHost.stateOf(group);
    if (catalogue.hostsEveryShard || state === 'absent' || state === 'closed') return null;
    const { leaderId, membersIndex, standing } = log.status();
    const { index = 0, voters = [] } = reports.configurationOf(group) ?? {};
    const isOmitted = index > membersIndex && !voters.includes(context.nodeId);
    const isNeeded = state === 'open' && standing === 'voter' && leaderId !== null && !isOmitted;
    return isNeeded ? null : String(Math.max(index, membersIndex));
  }

  /** Tries the reported voters, and one more host at each attempt, because the reports may be outdated. */
  async #ask(request: DeletionRequest, attempt: number): Promise<string> {
    const { context, messenger, reports } = this.#options;
    const hosts = reports.hosts();
    const queue = [...(reports.configurationOf(request.group)?.voters ?? []), hosts[attempt % hosts.length]];
    const asked = new Set([context.nodeId]);
    const call = { timeoutMs: permitTimeoutMs, failFast: true };
    for (let to = queue.shift(); to !== undefined && !this.#isStopped; to = queue.shift()) {
      if (asked.has(to)) continue;
      asked.add(to);
      const reply = await tryControl(messenger, to, controlMessages.deleteReplica, request, call);
      if (reply.type !== 'response') continue;
      const { leaderId, verdict } = reply.value;
      if (verdict !== 'noLeader') return verdict;
      if (leaderId !== null) queue.unshift(leaderId);
    }
    return 'noLeader';
  }
}
