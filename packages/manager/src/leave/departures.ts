/**
 * Voters that are told to go ask first, so that an update of all nodes never takes the majority: an orchestrator may stop one node while
 * another one is down. The leader lets a voter go when a majority of voters that are up to date stays, without it and without those that it
 * has let go before.
 */
import { type Clock, decodeJson, encodeJson } from '@cluster/core';
import * as z from 'zod';
import type { LogStatus } from '../replication/ports.ts';
import type { MemberView } from '../membership/ports.ts';
import type { MessengerComponent } from '../messaging/ports.ts';
import { Deadline } from '../deadline.ts';
import { controlTypeIds } from '../messaging/messages.ts';
import { tagNames } from '../membership/node-info.ts';

/** Those that a former leader has let go are silent by then. */
const firstMs = 5000;
/** A healthy follower answers every heartbeat, of which there are several in this time. */
const silentMsMax = 500;
/** A follower is up to date if it has what was committed at a question of this time ago. */
const rememberedMs = 5000;

export interface DeparturesOptions {
  readonly nodeId: string;
  readonly clock: Clock;
  readonly members: () => readonly Pick<MemberView, 'id' | 'state' | 'tags'>[];
}

/** The leader's side. It knows the main log; shards have the same voters, as a rule. */
export class Departures {
  readonly #options: DeparturesOptions;
  /** Each with its process: it is back when another one has its name. */
  readonly #letGo = new Map<string, string | undefined>();
  #leading: { readonly term: number; readonly sinceMs: number } | null = null;
  // Not `{ index: Infinity, ... }`: V8 would then take the index of every `{ index, term }` for a fraction, which slows the log down.
  #committed = { atMs: -Infinity, index: 0 };

  constructor(options: DeparturesOptions) {
    this.#options = options;
  }

  /** To be called when this node has become the leader. */
  leads(term: number): void {
    this.#leading = { term, sinceMs: this.#options.clock.nowMs() };
    this.#letGo.clear();
  }

  /** @returns why the node has to stay for now; null: it may go, and is expected to. */
  ask(nodeId: string, status: LogStatus): string | null {
    const { clock, members, nodeId: own } = this.#options;
    const nowMs = clock.nowMs();
    const processOf = (id: string): string | undefined =>
      members().find((member) => member.id === id && member.state === 'Alive')?.tags[tagNames.boot];
    for (const [id, process] of this.#letGo) {
      const present = processOf(id);
      if (present !== undefined && present !== process) this.#letGo.delete(id);
    }
    const target = nowMs - this.#committed.atMs < rememberedMs ? this.#committed.index : status.commitIndex;
    this.#committed = { atMs: nowMs, index: status.commitIndex };
    if (this.#leading?.term !== status.term) return 'the leader does not lead yet';
    if (nowMs - this.#leading.sinceMs < firstMs) return 'the leader is new';
    const isUpToDate = (id: string): boolean => {
      if (id === own) return true;
      const follower = status.followers?.find((one) => one.nodeId === id);
      return (follower?.heardMsAgo ?? Infinity) <= silentMsMax && (follower?.matchIndex ?? 0) >= target;
    };
    const staying = status.voters.filter((id) => id !== nodeId && !this.#letGo.has(id) && isUpToDate(id));
    const needed = Math.floor(status.voters.length / 2) + 1;
    if (staying.length < needed)
      return `${staying.length} of ${status.voters.length} voters would stay, and ${needed} are needed`;
    this.#letGo.set(nodeId, processOf(nodeId));
    return null;
  }
}

const answerSchema = z.object({ obstacle: z.string().nullable() });
const accepted = { expected: 'answer to a node that has to go', bytesMax: 4096 };

/** Lets a leader answer the others. @param ask why the node has to stay; null where it may go. */
export function answerDepartures(
  messenger: Pick<MessengerComponent, 'handle'>,
  ask: (nodeId: string) => string | null,
): void {
  messenger.handle(controlTypeIds.departure, ['node'], async (_bytes, { from }) =>
    encodeJson({ obstacle: ask(from) }),
  );
}

const askAgainMs = 500;
const leaderlessMsMax = 3000;

export interface GoingNode {
  readonly nodeId: string;
  readonly clock: Clock;
  readonly messenger: Pick<MessengerComponent, 'request'>;
  /** Null: this node has no log, or does not run any more. */
  readonly status: () => LogStatus | null;
  /** Asked where this node leads. */
  readonly ask: () => string | null;
  readonly onObstacle: (obstacle: string) => void;
}

/**
 * Waits until the voters can do without this node. Does not wait where that is useless: for fewer than three voters, without a
 * majority, and for a leader of an older release.
 */
export async function untilSpared(node: GoingNode, spareMs: number, signal?: AbortSignal): Promise<void> {
  const { clock, messenger, nodeId, onObstacle } = node;
  const endMs = clock.nowMs() + spareMs;
  let leaderMs = clock.nowMs();
  while (clock.nowMs() < endMs) {
    if (signal?.aborted === true) return;
    const status = node.status();
    if (status === null || status.voters.length < 3 || !status.voters.includes(nodeId)) return;
    const { leaderId } = status;
    if (leaderId !== null && status.isCutOff !== true) leaderMs = clock.nowMs();
    else if (clock.nowMs() - leaderMs > leaderlessMsMax) return;
    if (leaderId !== null) {
      const obstacle = leaderId === nodeId ? node.ask() : await question(messenger, leaderId);
      if (obstacle === null) return;
      onObstacle(obstacle);
    }
    await new Deadline(clock, endMs - clock.nowMs(), signal).sleep(askAgainMs);
  }
}

async function question(
  messenger: Pick<MessengerComponent, 'request'>,
  leaderId: string,
): Promise<string | null> {
  try {
    const options = { timeoutMs: askAgainMs, failFast: true };
    const answer = await messenger.request(leaderId, controlTypeIds.departure, new Uint8Array(0), options);
    return decodeJson(answerSchema, answer, accepted).obstacle;
  } catch (error) {
    const { code } = error as { readonly code?: unknown };
    return code === 'TRANSPORT_UNKNOWN_TYPE' ? null : 'the leader did not answer';
  }
}
