/** Finds out which version of the database engine other nodes run. */
import type { CallOptions } from '@cluster/core';
import type { DatabaseEngine } from '@cluster/transactions';
import { controlMessages } from '../../network/messaging/control-messages.ts';
import { tryControl } from '../../network/messaging/peer-support.ts';
import type { MessengerComponent } from '../../network/messaging/ports.ts';
import { agreedMembers } from '../committed-members.ts';
import type { EngineReport } from './comparison.machine.ts';
import type { CompleteLog } from '../ports.ts';

/** Short, because the report of a divergence waits for the responses. */
const timeoutMs = 2000;

export type EngineStatus = Omit<EngineReport, 'nodeId'>;

export const noEngine: EngineStatus = { engine: null, state: null };

/** Asks a node about its replica in a Raft group. It reports no state until it has applied `index`. */
export const requestEngine = (
  messenger: MessengerComponent,
  to: string,
  request: { readonly group: number; readonly index: number },
  call: CallOptions = {},
): Promise<EngineStatus> =>
  tryControl(messenger, to, controlMessages.engine, request, {
    ...call,
    timeoutMs: call.timeoutMs ?? timeoutMs,
    failFast: true,
  }).then((reply) => (reply.type === 'response' ? reply.value : noEngine));

export interface EngineVersionsOptions {
  readonly nodeId: string;
  readonly group: number;
  readonly engine: DatabaseEngine;
  readonly messenger: MessengerComponent;
  /** Null while this node is not a member. */
  readonly log: () => CompleteLog | null;
}

/** The engine versions of the members of one Raft group. */
export class EngineVersions {
  readonly #options: EngineVersionsOptions;
  #reports: readonly EngineReport[] = [];
  #refreshing: Promise<unknown> | null = null;

  constructor(options: EngineVersionsOptions) {
    this.#options = options;
  }

  /** The response of this node. */
  status(index: number): EngineStatus {
    const { engine, log } = this.#options;
    const status = log()?.status();
    const isCurrent = status !== undefined && status.appliedIndex >= index && !status.repair;
    return { engine: engine.version, state: isCurrent ? engine.comparisonState() : null };
  }

  /** Asks the committed voters and learners. */
  async survey(index = 0): Promise<readonly EngineReport[]> {
    const { group, log: logOf, messenger, nodeId: self } = this.#options;
    const log = logOf();
    const ask = async (nodeId: string): Promise<EngineReport> => ({
      nodeId,
      ...(nodeId === self ? this.status(index) : await requestEngine(messenger, nodeId, { group, index })),
    });
    this.#reports = await Promise.all(((log && agreedMembers(log)) ?? []).toSorted().map(ask));
    return this.#reports;
  }

  /** Updates what {@link withCause} knows. Concurrent calls share one survey. */
  refresh(): Promise<unknown> {
    return (this.#refreshing ??= this.survey().finally(() => (this.#refreshing = null)));
  }

  /** Adds the likely cause to the description of a divergence, if the engine versions explain it. */
  withCause(problem: string): string {
    const { version } = this.#options.engine;
    const known = this.#reports.filter(({ engine }) => engine !== null);
    if (known.some(({ engine }) => engine !== version)) {
      const versions = known.map(({ nodeId, engine }) => `${nodeId}: ${engine}`).join(', ');
      return `${problem}; the likely cause is that the nodes run different engine versions (${versions})`;
    }
    return known.some(({ state }) => state !== null && state !== 'compared')
      ? `${problem}; the likely cause is a statement that gave different results during the upgrade to ${version}`
      : problem;
  }
}
