/**
 * Infers a claim for a node that announces none: an old release, or a node whose metadata fills the gossip packet. It is asked for a change
 * feed, which only a node with a Raft log serves.
 */
import type { MemberView } from '../membership/ports.ts';
import type { Dispatcher } from '../messaging/dispatcher.ts';
import { tagNames } from '../membership/node-info.ts';
import type { LogClaim } from './log-claim.ts';

/** An old release discards its log when it joins a cluster, so it is asked again after this many surveys. */
const surveysPerAnswer = 5;

interface Answer {
  /** Null while the node has never answered. */
  readonly claim: LogClaim | null;
  readonly surveysLeft: number;
}

export class UntaggedPeers {
  readonly #dispatcher: Pick<Dispatcher, 'send'>;
  readonly #onAnswer: () => void;
  readonly #answers = new Map<string, Answer>();

  constructor(dispatcher: Pick<Dispatcher, 'send'>, onAnswer: () => void) {
    this.#dispatcher = dispatcher;
    this.#onAnswer = onAnswer;
  }

  /** Null until it has answered. */
  claimOf({ id, tags }: Pick<MemberView, 'id' | 'tags'>): LogClaim | null {
    const process = `${id} ${tags[tagNames.boot] ?? ''}`;
    const known = this.#answers.get(process) ?? { claim: null, surveysLeft: 0 };
    if (known.surveysLeft > 0) this.#answers.set(process, { ...known, surveysLeft: known.surveysLeft - 1 });
    else {
      // One request at a time.
      this.#answers.set(process, { ...known, surveysLeft: Infinity });
      void this.#ask(id).then((claim) => {
        this.#answers.set(process, { claim, surveysLeft: surveysPerAnswer });
        return this.#onAnswer();
      });
    }
    return known.claim;
  }

  async #ask(id: string): Promise<LogClaim> {
    try {
      const question = { kind: 'ReplicationLog' as const, fromIndex: 0, term: 0, entries: [] };
      await this.#dispatcher.send(id, question, { timeoutMs: 2000, failFast: true });
      // Such a node keeps its log, whether or not that is empty.
      return { type: 'kept', log: null, isStored: false };
    } catch {
      return { type: 'none' };
    }
  }
}
