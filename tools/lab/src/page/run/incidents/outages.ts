/** Measures how long one node did not hear from another, although one of them tried to make contact. */
import type { TraceStep } from '@cluster/core';
import type { Notable } from '@cluster/core/internal';
import { lastNotAfter, type RunLog } from '../run-log.ts';

type Fields = Readonly<Record<string, unknown>>;

/** A step in which a node heard from a peer, or tried to reach it. */
interface Exchange {
  readonly index: number;
  readonly isHeard: boolean;
}

/** Consecutive attempts between which the observer heard nothing. */
export interface Outage {
  /** The indexes of their steps. */
  readonly attempts: number[];
  readonly fromMs: number;
  toMs: number;
  /** The step that shows contact again. */
  end: number;
}

/** Retries are more frequent than this. Nothing is known about a longer period without an attempt. */
const retryMsMax = 5000;

const failedAttempts = new Set([
  'probe failed',
  'member suspected',
  'member declared dead',
  'connection lost',
  'connection failed',
  'path down',
]);

const usesDatagrams = (core: string): boolean => core === 'swim' || core === 'health';

/** Whether a step only repeats what another member has gossiped. */
export const isHearsay = ({ core, input }: TraceStep): boolean =>
  core === 'swim' && /^(PACKET|EXCHANGE_A)/.test(input.type);

export class Outages {
  readonly #log: RunLog;
  /** By node and peer. */
  readonly #exchanges = new Map<string, Exchange[]>();
  readonly #outages = new Map<string, readonly Outage[]>();

  constructor(log: RunLog) {
    this.#log = log;
  }

  /** Call it with each step in order, before the first query. */
  add(step: TraceStep, index: number, notable: Notable | null): void {
    const note = (peer: unknown, isHeard: boolean): void => {
      if (typeof peer !== 'string') return;
      const key = `${step.node}\n${peer}`;
      if (!this.#exchanges.has(key)) this.#exchanges.set(key, []);
      this.#exchanges.get(key)?.push({ index, isHeard });
    };
    const { what = '', subject } = notable ?? {};
    note(this.#log.members.of((step.input as Fields)['from']), true);
    if (['peer connected', 'path up', 'member joined'].includes(what)) note(subject, true);
    if (failedAttempts.has(what) && !isHearsay(step)) note(subject, false);
    for (const { to, message } of step.effects as readonly Fields[]) {
      const type = (message as Fields | undefined)?.['type'];
      if (type === 'append' || type === 'voteRequest') note(to, false);
    }
  }

  /** The outage that a core of the observer was in at a step. */
  at(observer: string, node: string, core: string, index: number): Outage | undefined {
    const key = `${observer}\n${node}\n${usesDatagrams(core)}`;
    const all = this.#outages.get(key) ?? this.#between(observer, node, usesDatagrams(core));
    this.#outages.set(key, all);
    const outage = all[lastNotAfter(all, index, ({ attempts }) => attempts[0] as number)];
    if (outage === undefined || outage.end <= index) return undefined;
    return this.#log.timeAt(index) - outage.toMs <= retryMsMax ? outage : undefined;
  }

  hasHeard(node: string, peer: string, fromMs: number, toMs: number): boolean {
    return (this.#exchanges.get(`${node}\n${peer}`) ?? []).some(
      ({ index, isHeard }) => isHeard && this.#log.timeAt(index) > fromMs && this.#log.timeAt(index) < toMs,
    );
  }

  /** Whether a node's buffer has wrapped since a step, so that it may have received more than its trace shows. */
  isIncomplete(node: string, index: number): boolean {
    return this.#log.timeAt(index) <= this.#completeFromMs(node);
  }

  #completeFromMs(node: string): number {
    return this.#log.gaps.findLast((gap) => gap.node === node)?.toMs ?? -1;
  }

  /** @param withDatagrams false: a datagram is not contact, because a firewall may block only the connections. */
  #between(observer: string, node: string, withDatagrams: boolean): readonly Outage[] {
    const log = this.#log;
    const completeFromMs = this.#completeFromMs(observer);
    const own = this.#exchanges.get(`${observer}\n${node}`) ?? [];
    // Where the observer's steps are missing, contact in the other direction stands in for them.
    const others = (this.#exchanges.get(`${node}\n${observer}`) ?? []).filter(
      ({ index, isHeard }) =>
        index <= (log.lastOf.get(observer) ?? -1) && (!isHeard || log.timeAt(index) <= completeFromMs),
    );
    const outages: Outage[] = [];
    for (const { index, isHeard } of [...own, ...others].toSorted((a, b) => a.index - b.index)) {
      const [last, atMs] = [outages.at(-1), log.timeAt(index)];
      const open = last?.end === Infinity && atMs - last.toMs <= retryMsMax ? last : undefined;
      if (isHeard) {
        if (open !== undefined && (withDatagrams || !usesDatagrams(log.steps[index]?.core ?? '')))
          open.end = index;
      } else if (open === undefined)
        outages.push({ attempts: [index], fromMs: atMs, toMs: atMs, end: Infinity });
      else {
        open.attempts.push(index);
        open.toMs = atMs;
      }
    }
    return outages;
  }
}
