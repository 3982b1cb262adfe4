/** The rare transitions of a run, and what they tell about a node that its peers did not hear from. */
import { type Notable, notableOf, type TraceStep } from '@cluster/core';
import { brief } from '../brief.ts';
import { isSummary, missedBy } from '../gaps.ts';
import { groupOf } from '../groups.ts';
import type { RunLog } from '../run-log.ts';
import { duration, timeIn } from '../times.ts';
import { titleOf } from '../titles.ts';
import type { Finding } from './incident.ts';

type Fields = Readonly<Record<string, unknown>>;

export interface Rare extends Notable {
  readonly index: number;
  readonly step: TraceStep;
  readonly atMs: number;
}

export interface Stall {
  readonly node: string;
  /** Of the step at which it begins. */
  readonly index: number;
  readonly fromMs: number;
  readonly ms: number;
}

/** A node that one of its peers did not hear from. */
export interface Absence {
  readonly node: string;
  readonly observer: string;
  /** The core of the observer that noticed it. */
  readonly core: string;
  /** The step in which it did. */
  readonly index: number;
}

/** A node is absent because of a stall if it was in it this long before its absence was noticed. */
const stallLeadMs = 100;
/** A stall of either node may still be the reason if it is long enough, and ended shortly before. */
const nearbyStall = { msMin: 150, withinMs: 600 };
/** How long a failure detector may take to notice that a node is gone. */
const detectionMs = 15_000;

/** The states in which a node, or its replica of one group, has stopped answering. */
const endStates = new Set([
  'raft.role failed',
  'swim.agent leaving',
  'swim.agent stopped',
  'manager.lifecycle stopping',
  'manager.lifecycle failed',
]);

export const reasonOf = ({ code, reason }: Notable): string =>
  brief([code, reason].filter((part) => part !== undefined).join(', '), 300);

const stallFinding = ({ node, index, ms }: Stall): Finding => ({
  index,
  text: `${node} stalled for ${duration(ms)}: its event loop did not run`,
});

export class Evidence {
  readonly log: RunLog;
  readonly rare: Rare[] = [];
  readonly stalls: Stall[] = [];
  /** The steps in which a core started, or entered one of the {@link endStates}. */
  readonly #startsAndEnds: number[] = [];

  constructor(log: RunLog) {
    this.log = log;
    for (const [index, step] of log.steps.entries()) {
      const { node, input, machines } = step;
      const { ms } = input as Fields;
      const atMs = log.timeAt(index);
      if (input.type === 'PAUSED' && typeof ms === 'number')
        this.stalls.push({ node, index, fromMs: atMs, ms });
      const ends = machines.some(
        ({ machine, from, to }) => from !== to && from !== '' && endStates.has(`${machine} ${to}`),
      );
      if (ends || input.type === 'START') this.#startsAndEnds.push(index);
      const notable = notableOf(step);
      if (notable !== null)
        this.rare.push({ ...notable, subject: notable.subject ?? this.#dialled(index), index, step, atMs });
    }
  }

  /** Why a node was not heard from, if the trace shows it. The most certain explanation comes first. */
  explain(absence: Absence): Finding | undefined {
    return (
      this.#end(absence) ??
      this.#stall(absence) ??
      this.#silence(absence, detectionMs) ??
      this.#lostConnection(absence) ??
      this.#silence(absence, Infinity)
    );
  }

  /** The longest recent stall of either node. After its own stall, an observer's timers fire before it reads its sockets. */
  nearbyStall({ node, observer, index }: Absence): Finding | undefined {
    const atMs = this.log.timeAt(index);
    const [longest] = this.stalls
      .filter((one) => (one.node === node || one.node === observer) && one.ms >= nearbyStall.msMin)
      .filter(({ fromMs, ms }) => fromMs <= atMs && fromMs + ms >= atMs - nearbyStall.withinMs)
      .toSorted((a, b) => b.ms - a.ms);
    return longest && stallFinding(longest);
  }

  /** The last message from a node, after which no more arrived. */
  lastHeard({ node, observer, core, index }: Absence): Finding | undefined {
    if (node === observer) return undefined;
    const { log } = this;
    const text =
      (log.lastOf.get(node) ?? -1) > index
        ? `${node} kept running, but ${observer} did not hear from it, as in a network partition`
        : `${observer} did not hear from ${node}, of which there is no trace here`;
    for (const [at, step] of this.#before(observer, index)) {
      if (missedBy(step) !== undefined) break;
      if (step.core === core && log.members.of((step.input as Fields)['from']) === node)
        return { index: at, text: `${text}. Its last message came at ${timeIn(log, log.timeAt(at))}` };
    }
    return { index, text };
  }

  /** The step that caused another, if the trace has it. */
  causeOf(index: number): Finding | undefined {
    const cause = this.log.causeOf(index);
    const step = this.log.steps[cause];
    if (step === undefined || isSummary(step) || missedBy(step) !== undefined) return undefined;
    return { index: cause, text: `${step.node}: ${titleOf(this.log, cause)}` };
  }

  /** A step's own input, with the measurements on which a machine changed its state. */
  triggerOf(index: number): Finding {
    const { event } = this.log.steps[index]?.machines.find(({ from, to }) => from !== to) ?? {};
    const figures = Object.entries(event ?? {}).filter(([, value]) => typeof value === 'number');
    const measured = figures.length === 0 ? '' : ` (${brief(Object.fromEntries(figures), 120)})`;
    return { index, text: titleOf(this.log, index) + measured };
  }

  /** The steps of a node before an index, the latest first, as far back as a failure detector may lag. */
  *#before(node: string, index: number): Generator<readonly [index: number, TraceStep]> {
    const { log } = this;
    for (let at = index; at >= 0 && log.timeAt(at) >= log.timeAt(index) - detectionMs; at--)
      if (log.steps[at]?.node === node) yield [at, log.steps[at] as TraceStep];
  }

  /** The member with which a push/pull failed: only the step that began it has its address. */
  #dialled(index: number): string | undefined {
    const { log } = this;
    const { exchange } = (log.steps[index] as TraceStep).input as Fields;
    if (exchange === undefined) return undefined;
    const effects: readonly Fields[] = log.steps[log.causeOf(index)]?.effects ?? [];
    return log.members.of(effects.find((effect) => effect['exchange'] === exchange)?.['to']);
  }

  #end({ node, core, index }: Absence): Finding | undefined {
    const { steps } = this.log;
    const concerns = (step: TraceStep): boolean =>
      step.node === node && (groupOf(step.core) ?? core) === core;
    const last = this.#startsAndEnds.findLast((at) => at <= index && concerns(steps[at] as TraceStep));
    if (last === undefined || steps[last]?.input.type === 'START') return undefined;
    const failure = this.rare.find((one) => one.index === last && one.kind === 'failure');
    return {
      index: last,
      text: failure === undefined ? `${node} shut down` : `${node} failed: ${reasonOf(failure)}`,
    };
  }

  #stall({ node, index }: Absence): Finding | undefined {
    const atMs = this.log.timeAt(index) - stallLeadMs;
    const stall = this.stalls.find(
      (one) => one.node === node && one.fromMs <= atMs && one.fromMs + one.ms >= atMs,
    );
    return stall && stallFinding(stall);
  }

  #silence({ node, index }: Absence, ageMsMax: number): Finding | undefined {
    const { log } = this;
    const from = log.happenings.findLast(
      (at) => at <= index && log.steps[at]?.node === node && log.steps[at].input.type === 'SILENT',
    );
    if (from === undefined || log.timeAt(index) - log.timeAt(from) > ageMsMax) return undefined;
    for (let at = from; at <= index; at++)
      if (log.steps[at]?.node === node && log.steps[at]?.core !== 'world') return undefined;
    const time = timeIn(log, log.timeAt(from));
    return {
      index: from,
      text: `the trace of ${node} ends at ${time}: it was killed or frozen, or dumped before`,
    };
  }

  #lostConnection({ node, observer, index }: Absence): Finding | undefined {
    for (const [at, { effects }] of this.#before(observer, index)) {
      const change = (effects as readonly Fields[]).findLast(
        ({ type, peer }) => peer === node && (type === 'peerUp' || type === 'peerDown'),
      );
      if (change === undefined) continue;
      if (change['type'] === 'peerUp') break;
      const { code, reason } = (change['refusal'] ?? {}) as Fields;
      return {
        index: at,
        text: `${observer} lost its connection to ${node}: ${brief(code)}, ${brief(reason, 200)}`,
      };
    }
    return undefined;
  }
}
