/**
 * Raises the rules by which the commands of a log are applied, once every member can apply them.
 *
 * Nodes of several releases apply one log, and all must get the same result. So a command says by which rules it is to be applied, and a
 * node writes one by newer rules only when each member of this log has said that it knows them. While a member is down, the old rules go on.
 * The database keeps the rules of the commands that it has applied, so they never go back.
 *
 * The same question tells how far a member has applied the log.
 */
import { type Clock, complete, decodeJson, encodeJson, type TimerHandle } from '@cluster/core';
import { commonVersion } from '@cluster/leases';
import type { Database } from '@cluster/transactions';
import * as z from 'zod';
import type { LogComponent } from './ports.ts';
import type { MessengerComponent } from '../messaging/ports.ts';
import { agreedMembers } from './committed-members.ts';
import { controlTypeIds } from '../messaging/messages.ts';

const againMs = 1000;
const timeoutMs = 5000;

const questionSchema = z.object({ group: z.int().min(0) });
const answerSchema = z.object({ rules: z.int().min(0), appliedIndex: z.int().min(0) });
type Answer = z.output<typeof answerSchema>;

export interface CommandRulesOptions {
  readonly nodeId: string;
  readonly clock: Clock;
  readonly messenger: MessengerComponent;
  readonly databases: readonly { readonly group: number; readonly database: Database }[];
  /** Null while this node takes no part in the log. */
  readonly logOf: (group: number) => LogComponent | null;
}

/** Does this for all databases of a node. */
export class CommandRules {
  readonly #options: CommandRulesOptions;
  /** Groups whose members are being asked. */
  readonly #asking = new Set<number>();
  #timer: TimerHandle | null = null;
  #isStopped = false;

  constructor(options: CommandRulesOptions) {
    this.#options = options;
    const { databases, messenger } = options;
    messenger.handle(controlTypeIds.commandRules, ['node'], async (bytes) => {
      const { group } = decodeJson(questionSchema, bytes, {
        expected: 'question about a log',
        bytesMax: 1024,
      });
      const asked = databases.find((one) => one.group === group);
      return encodeJson({
        rules: asked?.database.rules?.newest ?? 0,
        appliedIndex: this.#options.logOf(group)?.status().appliedIndex ?? 0,
      } satisfies Answer);
    });
    for (const { group, database } of databases)
      database.watchCopies?.((index) => this.#hasAppliedElsewhere(group, index));
    if (databases.every(({ database }) => database.rules === undefined)) return;
    // A new cluster need not wait for the timer.
    messenger.onPeer(({ up }) => {
      if (up) this.#askAll();
    });
    this.#tick();
  }

  stop(): void {
    this.#isStopped = true;
    this.#timer?.cancel();
  }

  readonly #tick = (): void => {
    this.#timer = this.#options.clock.setTimer(againMs, this.#tick);
    this.#askAll();
  };

  #askAll(): void {
    if (this.#isStopped) return;
    const { databases, logOf, nodeId } = this.#options;
    for (const { group, database } of databases) {
      const { rules } = database;
      if (rules === undefined || rules.current() >= rules.newest || this.#asking.has(group)) continue;
      const log = logOf(group);
      const members = log && agreedMembers(log);
      if (members === null) continue;
      this.#asking.add(group);
      commonVersion(
        members,
        (node, done) =>
          node === nodeId
            ? done({ ok: true, value: rules.newest })
            : void complete(async () => (await this.#ask(node, group)).rules, done),
        (common) => {
          this.#asking.delete(group);
          if (!this.#isStopped && common > rules.current()) rules.raise(common);
        },
      );
    }
  }

  async #hasAppliedElsewhere(group: number, index: number): Promise<boolean> {
    const log = this.#options.logOf(group);
    const others = ((log && agreedMembers(log)) ?? []).filter((id) => id !== this.#options.nodeId);
    const answers = await Promise.allSettled(others.map((id) => this.#ask(id, group)));
    return answers.some((answer) => answer.status === 'fulfilled' && answer.value.appliedIndex >= index);
  }

  async #ask(node: string, group: number): Promise<Answer> {
    const question = encodeJson({ group });
    const options = { timeoutMs, failFast: true } as const;
    const answer = await this.#options.messenger.request(
      node,
      controlTypeIds.commandRules,
      question,
      options,
    );
    return decodeJson(answerSchema, answer, { expected: 'answer about a log', bytesMax: 1024 });
  }
}
