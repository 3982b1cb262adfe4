/** Measures how long one node did not hear from another, although one of them tried to make contact. */
import type { TraceStep } from '@cluster/core';
import type { Notable } from '@cluster/core/internal';
import { lastNotAfter, type RunLog } from '../run-log.ts';
import type { NodePeriod } from './incident.ts';

type Fields = Readonly<Record<string, unknown>>;

/** A step in which a node heard from a peer, or tried to reach it. */
interface Exchange {
  readonly index: number;
  readonly isHeard: boolean;
  /** What became of a connection. */
  readonly connection?: 'lost' | 'failed' | 'refused' | undefined;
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

/** A period in which the observer had no connection to a node, although it dialled. */
export interface Disconnection extends NodePeriod {
  readonly observer: string;
  /** The steps of the dials that have failed. */
  readonly dials: readonly number[];
  /** Those that were refused: the host was up, and nothing listened on the port. */
  readonly refusals: readonly number[];
  /** Whether it lasts until the trace of the observer ends. */
  readonly isOpen: boolean;
}

/** A dial may time out, and the next one waits for its backoff. */
const dialEveryMsMax = 30_000;
/** Retries are more frequent than this. Nothing is known about a longer period without an attempt. */
export const retryMsMax = 5000;

/** The verdicts of a node that has tried to reach a peer. */
export const failedAttempts: ReadonlySet<string> = new Set([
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

/** Whether an error code only says that a peer did not respond. */
export const isNoResponse = (code = ''): boolean =>
  /UNREACHABLE|CONNECT_FAILED|SILENT|TIMEOUT|^NET_|CLOSED|CONNECTION_LOST/.test(code);

function connectionIn({ core }: TraceStep, { what, code, reason = '' }: Notable): Exchange['connection'] {
  if (core !== 'transport') return undefined;
  if (what === 'connection lost') return 'lost';
  if (what !== 'connection failed' || !isNoResponse(code)) return undefined;
  return code === 'NET_REFUSED' || /refused/i.test(reason) ? 'refused' : 'failed';
}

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
    const note = (peer: unknown, isHeard: boolean, connection?: Exchange['connection']): void => {
      if (typeof peer !== 'string') return;
      const key = `${step.node}\n${peer}`;
      if (!this.#exchanges.has(key)) this.#exchanges.set(key, []);
      this.#exchanges.get(key)?.push({ index, isHeard, connection });
    };
    const { what = '', subject } = notable ?? {};
    note(this.#log.members.of((step.input as Fields)['from']), true);
    if (['peer connected', 'path up', 'member joined'].includes(what)) note(subject, true);
    if (notable !== null && failedAttempts.has(what) && !isHearsay(step))
      note(subject, false, connectionIn(step, notable));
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

  disconnections(): readonly Disconnection[] {
    return [...this.#exchanges].flatMap(([key, exchanges]) => {
      const [observer = '', node = ''] = key.split('\n');
      return this.#disconnectionsIn(exchanges, observer).map((one) => ({ ...one, observer, node }));
    });
  }

  #disconnectionsIn(
    exchanges: readonly Exchange[],
    observer: string,
  ): readonly Omit<Disconnection, 'observer' | 'node'>[] {
    const log = this.#log;
    const found: Omit<Disconnection, 'observer' | 'node'>[] = [];
    let open: { fromMs: number; toMs: number; dials: number[]; refusals: number[] } | undefined;
    const close = (atMs: number, isAtEnd = false): void => {
      if (open !== undefined && open.dials.length > 0) {
        const lasts = atMs - open.toMs <= dialEveryMsMax;
        found.push({ ...open, toMs: lasts ? atMs : open.toMs, isOpen: lasts && isAtEnd });
      }
      open = undefined;
    };
    for (const { index, isHeard, connection } of exchanges) {
      const [{ core, repeats = 0 }, atMs] = [log.steps[index] as TraceStep, log.timeAt(index)];
      if (isHeard && !usesDatagrams(core)) close(atMs);
      if (connection === undefined) continue;
      // The dials that were not kept may bridge any pause.
      if (open !== undefined && repeats === 0 && atMs - open.toMs > dialEveryMsMax) close(atMs);
      open ??= { fromMs: atMs, toMs: atMs, dials: [], refusals: [] };
      open.toMs = atMs;
      if (connection !== 'lost') open.dials.push(index);
      if (connection === 'refused') open.refusals.push(index);
    }
    close(log.timeAt(log.lastOf.get(observer) ?? 0), true);
    return found;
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
