/**
 * Asks the nodes of an older release whether they have a replicated log, because they do not tell it. A change feed that begins there is a
 * question that they answer: only a node with a log does.
 */
import type { MemberView } from '../membership/ports.ts';
import type { Dispatcher } from '../messaging/dispatcher.ts';
import { tagNames } from '../membership/node-info.ts';
import type { LogClaim } from './log-claim.ts';

/** An older release gives up its log when it joins others. So it is asked again after this number of looks. */
const looksPerAnswer = 5;

interface Answer {
  /** Null while the node has never answered. */
  readonly claim: LogClaim | null;
  readonly looksLeft: number;
}

export class OlderPeers {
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
    const known = this.#answers.get(process) ?? { claim: null, looksLeft: 0 };
    if (known.looksLeft > 0) this.#answers.set(process, { ...known, looksLeft: known.looksLeft - 1 });
    else {
      // No further question until this one is answered.
      this.#answers.set(process, { ...known, looksLeft: Infinity });
      void this.#ask(id).then((claim) => {
        this.#answers.set(process, { claim, looksLeft: looksPerAnswer });
        return this.#onAnswer();
      });
    }
    return known.claim;
  }

  async #ask(id: string): Promise<LogClaim> {
    try {
      const question = { kind: 'ReplicationLog' as const, fromIndex: 0, term: 0, entries: [] };
      await this.#dispatcher.send(id, question, { timeoutMs: 2000, failFast: true });
      // Whatever is in it, its node does not know the rule, and keeps it.
      return { type: 'kept', log: null, isStored: false };
    } catch {
      return { type: 'none' };
    }
  }
}
