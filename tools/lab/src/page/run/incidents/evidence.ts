/**
 * The rare transitions of a run, and what they prove about a node that its peers did not hear from. A cause must account for the
 * silence: that something happened at about the same time is not enough.
 */
import type { TraceStep } from '@cluster/core';
import { type Notable, notableOf } from '@cluster/core/internal';
import { groupOf } from '../groups.ts';
import type { RunLog } from '../run-log.ts';
import { timeIn } from '../times.ts';
import { type DegradedLink, degradedLinksOf, linkCause } from './degraded-links.ts';
import {
  type BrokenLink,
  type Cause,
  type Finding,
  instant,
  listed,
  overlap,
  type Period,
  unknownCause,
} from './incident.ts';
import { Leaders } from './leaders.ts';
import { type Outage, Outages } from './outages.ts';
import { reasonInWords, reasonOf } from './reasons.ts';
import { type Resource, slowCause, type SlowPeriod, slowPeriodsOf } from './slowness.ts';
import { type Stall, stallCause } from './stalls.ts';

type Fields = Readonly<Record<string, unknown>>;

export interface Rare extends Notable {
  readonly index: number;
  readonly step: TraceStep;
  readonly atMs: number;
}

/** A node that one of its peers did not hear from. */
export interface Absence {
  readonly node: string;
  readonly observer: string;
  /** The core of the observer that noticed it. */
  readonly core: string;
  /** The step in which it did. */
  readonly index: number;
  /** How long it had waited by then, if that is known. */
  readonly silentMs?: number | undefined;
}

/** What a failure detector is taken to have waited if its step does not say: the default SWIM protocol period. */
const silentMsDefault = 1000;
/** Load or a few lost packets can also cause a shorter silence between running nodes. */
const partitionMsMin = 2000;
/** Within one process, the monotonic clock and the wall clock do not move apart by this much between two steps. */
export const clockJumpMsMin = 1000;

/** A node reports an unavailable host within this time. */
const reportLagMs = 10_000;
/** A sentence names the causes of at most this many hosts. */
const causesMax = 3;

/** The states in which a node, or its replica of one group, has stopped answering. */
const endStates = new Set([
  'raft.role failed',
  'swim.agent leaving',
  'swim.agent stopped',
  'manager.lifecycle stopping',
  'manager.lifecycle failed',
]);

const fatalFailures = new Set(['start failed', 'node failed', 'uncaught exception']);

const recordedCause = (index: number, what: string, failure: Notable): Cause => ({
  kind: 'recorded',
  index,
  text: `${what}: ${reasonOf(failure)}`,
  summary: [what, reasonInWords(failure)].filter(Boolean).join(': '),
});

/** Whether an error code only says that a peer did not respond. */
export const isNoResponse = (code = ''): boolean =>
  /UNREACHABLE|CONNECT_FAILED|SILENT|TIMEOUT|^NET_|CLOSED|CONNECTION_LOST/.test(code);

/** When the process of a step began, by the wall clock. */
export const originOf = ({ t, at = t }: TraceStep): number => at - t;

const partitionText = (observer: string, nodes: readonly string[]): string =>
  `network partition: ${observer} heard nothing from ${nodes.join(', ')}, which kept running`;

const oneWayCause = (index: number, link: BrokenLink): Cause => ({
  kind: 'partition',
  index,
  text: `one-way partition: packets from ${link.from} to ${link.to} were lost, but those from ${link.to} to ${link.from} arrived`,
  links: [link],
});

/** A node records a one-way partition when it has lasted for some seconds, and then this often. */
const oneWayEveryMs = 10_000;

/** A step in which a node or one of its replicas started or ended. */
interface Boundary {
  readonly index: number;
  readonly node: string;
  /** Undefined for the whole node. */
  readonly group: string | undefined;
  /** Undefined for a start. */
  readonly end?: Cause;
}

export class Evidence {
  readonly log: RunLog;
  readonly rare: Rare[] = [];
  readonly stalls: Stall[] = [];
  readonly slow: readonly SlowPeriod[];
  readonly degraded: readonly DegradedLink[];
  readonly leaders: Leaders;
  /** What the nodes have concluded themselves, by the rule of `cluster status`. */
  readonly #oneWay: { readonly index: number; readonly link: BrokenLink }[] = [];
  readonly #boundaries: Boundary[] = [];
  readonly #outages: Outages;
  /** By node and member: the step in which it first knew that member. */
  readonly #met = new Map<string, Map<string, number>>();

  constructor(log: RunLog) {
    this.log = log;
    this.#outages = new Outages(log);
    /** By node: when its process began. This shows a restart whose first steps were not kept. */
    const origins = new Map<string, number>();
    for (const [index, step] of log.steps.entries()) {
      const { node, core, input } = step;
      const { ms } = input as Fields;
      const atMs = log.timeAt(index);
      const notable = notableOf(step);
      if (input.type === 'PAUSED' && typeof ms === 'number')
        this.stalls.push({ node, index, fromMs: atMs, toMs: atMs + ms, ms });
      if (core !== 'world' && originOf(step) - (origins.get(node) ?? -Infinity) >= clockJumpMsMin) {
        origins.set(node, originOf(step));
        this.#boundaries.push({ index, node, group: undefined });
      }
      this.#addBoundary(step, index, notable);
      if (core === 'swim') this.#addMembers(step, index);
      this.#outages.add(step, index, notable);
      if (notable !== null)
        this.rare.push({ ...notable, subject: notable.subject ?? this.#dialled(index), index, step, atMs });
    }
    this.leaders = new Leaders(log, this.stalls);
    this.slow = slowPeriodsOf(log);
    this.degraded = degradedLinksOf(log, this.stalls, this.slow);
    for (const rare of this.rare) if (rare.what === 'one-way partition') this.#addOneWay(rare);
  }

  #addMembers({ node, view = {} }: TraceStep, index: number): void {
    const met = this.#met.get(node) ?? new Map<string, number>();
    this.#met.set(node, met);
    for (const key of Object.keys(view)) {
      const [, member = node] = /^member (.*)/s.exec(key) ?? [];
      if (member !== node && !met.has(member)) met.set(member, index);
    }
  }

  /** The step in which a node first knew a member. @param member default: any other. */
  firstMet(node: string, member?: string): number | undefined {
    const met = this.#met.get(node);
    return member === undefined ? met?.values().next().value : met?.get(member);
  }

  #addOneWay({ index, atMs, step: { node: from }, subject: to = '' }: Rare): void {
    const outage = this.#outages.at(from, to, 'transport', index);
    // The rest of a longer outage may have had another cause.
    const fromMs = Math.max(outage?.fromMs ?? atMs - oneWayEveryMs / 2, atMs - 1.5 * oneWayEveryMs);
    const toMs = Math.max(atMs, Math.min(outage?.toMs ?? atMs, atMs + oneWayEveryMs));
    this.#oneWay.push({ index, link: { from, to, isOneWay: true, fromMs, toMs } });
  }

  /** The one-way partition between two nodes at a step. If each has heard the other, packets were lost in both directions. */
  oneWayBetween(a: string, b: string, index: number): Cause | undefined {
    const now = instant(this.log.timeAt(index));
    const [there, back] = [
      [a, b],
      [b, a],
    ].map(([from, to]) =>
      this.#oneWay.find(
        ({ link }) => link.from === from && link.to === to && overlap(link, now, silentMsDefault),
      ),
    );
    const only = there === undefined ? back : back === undefined ? there : undefined;
    return only && oneWayCause(only.index, only.link);
  }

  /** The periods of these resources that last at a step, with at least this latency. */
  slowAt(index: number, resources: readonly Resource[], latencyMsMin: number): readonly SlowPeriod[] {
    const now = instant(this.log.timeAt(index));
    return this.slow.filter(
      (one) =>
        resources.includes(one.resource) &&
        one.latencyMs >= latencyMsMin &&
        overlap(one, now, silentMsDefault),
    );
  }

  /** Why a node was not heard from. */
  explain(absence: Absence): Cause {
    const { node, observer, core, index } = absence;
    const outage = this.#outages.at(observer, node, core, index);
    const unknown = this.#unknown(absence);
    // A node that has no later step, and was never heard again, may have been killed during a stall.
    const mayBeDead = unknown.text !== '' && outage?.end === Infinity;
    return (
      this.endOf(absence) ??
      (outage && this.#rejection(absence, outage)) ??
      this.oneWayBetween(observer, node, index) ??
      (outage && this.#partition(absence, outage)) ??
      (mayBeDead
        ? undefined
        : (this.#stall(absence, outage) ?? this.#slowness(absence) ?? this.#degradedLink(absence))) ??
      unknown
    );
  }

  /** Why a node did not hear from a majority. The absence of fewer peers does not account for that. */
  explainIsolation(absence: Omit<Absence, 'node'>): Cause {
    const { observer, core, index } = absence;
    const campaign = this.#nearestCampaign(observer, core, index);
    const peers = campaign.voters.toSorted().map((node) => ({
      node,
      cause: this.explain({ ...absence, node, core: campaign.core }),
    }));
    const absent = peers.filter(({ cause }) => cause.kind !== 'unknown');
    const textOf = (some: typeof peers): string =>
      [...new Set(some.map(({ cause }) => cause.text))].filter(Boolean).join('; ');
    const [first] = absent;
    if (first === undefined || 2 * absent.length <= peers.length)
      return unknownCause(index, textOf(peers.filter((peer) => !absent.includes(peer))));
    const links = absent.flatMap(({ cause }) => cause.links ?? []);
    const isCutOff = links.length === absent.length && !links.some(({ isOneWay }) => isOneWay);
    if (isCutOff)
      return {
        ...first.cause,
        links,
        text: partitionText(
          observer,
          absent.map(({ node }) => node),
        ),
      };
    const summary = [...new Set(absent.map(({ cause }) => cause.summary ?? cause.text))].join('; ');
    return { ...first.cause, links, text: textOf(absent), summary };
  }

  /** Why a node could not count on these hosts during a period. Undefined if there are none. */
  explainUnavailable(observer: string, hosts: readonly string[], period: Period): Cause | undefined {
    const index = this.log.indexAt((period.fromMs + period.toMs) / 2);
    const causes = hosts.map((node) => {
      const absence = { node, observer, core: 'transport', index };
      const cause = node === observer ? unknownCause(index) : this.explain(absence);
      return { node, cause, sign: cause.kind === 'unknown' ? this.#signOf(node, period) : undefined };
    });
    const known = causes.filter(({ cause, sign }) => cause.kind !== 'unknown' || sign !== undefined);
    const told = known.length > 0 ? known : causes;
    const [first] = told;
    if (first === undefined) return undefined;
    const untraced = hosts.filter((node) => !this.log.nodes.includes(node));
    if (known.length === 0 && untraced.length > 0)
      return unknownCause(index, `there is no trace of ${listed(untraced)}`);
    const links = told.flatMap(({ cause }) => cause.links ?? []);
    if (links.length === told.length && !links.some(({ isOneWay }) => isOneWay))
      return {
        ...first.cause,
        links,
        text: partitionText(
          observer,
          told.map(({ node }) => node),
        ),
      };
    const alike = (what: string): string =>
      listed(told.flatMap(({ node, sign }) => (sign?.text === what ? node : [])));
    const textOf = (words: (cause: Cause) => string): string =>
      [...new Set(told.map(({ cause, sign }) => (sign ? `${alike(sign.text)} ${sign.text}` : words(cause))))]
        .filter(Boolean)
        .slice(0, causesMax)
        .join('; ');
    return {
      ...(first.sign ? { kind: 'recorded', index: first.sign.index } : first.cause),
      links,
      text: textOf(({ text }) => text),
      summary: textOf(({ text, summary = text }) => summary),
    };
  }

  /** What a host was seen to do during a period, as a predicate. */
  #signOf(node: string, period: Period): Finding | undefined {
    const during = this.rare.filter(({ atMs }) => overlap(instant(atMs), period, reportLagMs));
    const full = during.find(({ step, code }) => step.node === node && code?.endsWith('DISK_FULL') === true);
    if (full !== undefined) return { index: full.index, text: 'ran out of disk space' };
    const refusal = during.find(
      ({ what, subject, reason = '', atMs }) =>
        what === 'connection failed' && subject === node && atMs <= period.toMs && /refused/i.test(reason),
    );
    return refusal && { index: refusal.index, text: 'refused connections' };
  }

  /** Whether so many voters of a Raft group were down, or knew no leader, that the others cannot have had one. */
  hadNoLeader(core: string, period: Period): boolean {
    const { leaders, log } = this;
    const [part] = leaders.leaderless(core, period);
    if (part?.fromMs !== period.fromMs || part.toMs !== period.toMs) return false;
    const index = log.indexAt((period.fromMs + period.toMs) / 2);
    const unknown = leaders.untraced(core, period).filter((node) => !this.endOf({ node, core, index }));
    const { length } = leaders.votersAt(core, period.fromMs);
    return length > 0 && 2 * unknown.length <= length;
  }

  /** The failure or shutdown after which a node was still down at a step. */
  endOf(absence: Pick<Absence, 'node' | 'core' | 'index'>): Cause | undefined {
    const earlier = this.#boundariesOf(absence).filter(({ index }) => index <= absence.index);
    const ends = earlier.slice(earlier.findLastIndex(({ end }) => end === undefined) + 1);
    // A node that fails also shuts down.
    return (ends.findLast(({ end }) => end?.kind === 'recorded') ?? ends[0])?.end;
  }

  #addBoundary({ node, core, input, machines }: TraceStep, index: number, notable: Notable | null): void {
    const place = { index, node, group: groupOf(core) };
    const ends = machines.some(
      ({ machine, from, to }) => from !== to && from !== '' && endStates.has(`${machine} ${to}`),
    );
    if (notable?.kind === 'failure' && (ends || fatalFailures.has(notable.what)))
      this.#boundaries.push({
        ...place,
        end: recordedCause(index, `${node} failed`, notable),
      });
    else if (ends)
      this.#boundaries.push({ ...place, end: { kind: 'shutdown', index, text: `${node} shut down` } });
    else if (input.type === 'START') this.#boundaries.push(place);
  }

  #boundariesOf({ node, core }: Pick<Absence, 'node' | 'core'>): readonly Boundary[] {
    return this.#boundaries.filter((one) => one.node === node && (one.group ?? core) === core);
  }

  /** The other voters of a Raft group, as the campaign nearest to a step shows them. Any group will do for a core that has none. */
  #nearestCampaign(
    node: string,
    core: string,
    index: number,
  ): { readonly core: string; readonly voters: readonly string[] } {
    let nearest = { distance: Infinity, core, voters: [] as readonly string[] };
    for (const { step, index: at } of this.rare) {
      if (step.node !== node || (groupOf(core) ?? step.core) !== step.core) continue;
      const voters = (step.effects as readonly Fields[])
        .filter(({ message }) => (message as Fields | undefined)?.['type'] === 'voteRequest')
        .map(({ to }) => String(to));
      const distance = Math.abs(at - index);
      if (voters.length > 0 && distance < nearest.distance) nearest = { distance, core: step.core, voters };
    }
    return nearest;
  }

  /** The member with which a push/pull failed: only the step that began it has its address. */
  #dialled(index: number): string | undefined {
    const { log } = this;
    const { exchange } = (log.steps[index] as TraceStep).input as Fields;
    if (exchange === undefined) return undefined;
    const effects: readonly Fields[] = log.steps[log.causeOf(index)]?.effects ?? [];
    return log.members.of(effects.find((effect) => effect['exchange'] === exchange)?.['to']);
  }

  /** The nodes reached each other, but one rejected the connection, e.g. because of a certificate. */
  #rejection({ node, observer }: Absence, { attempts }: Outage): Cause | undefined {
    for (const index of attempts) {
      const step = this.log.steps[index] as TraceStep;
      const failure = step.core === 'transport' ? notableOf(step) : null;
      if (failure?.what === 'connection failed' && !isNoResponse(failure.code))
        return recordedCause(index, `${observer} and ${node} could not connect`, failure);
    }
    return undefined;
  }

  /** Both nodes provably ran for a good part of the outage. */
  #partition(absence: Absence, { attempts, fromMs, toMs }: Outage): Cause | undefined {
    const { node, observer, index } = absence;
    const { log } = this;
    const first = attempts[0] as number;
    const next = this.#boundariesOf(absence).find((one) => one.index > first)?.index ?? log.length;
    const untilMs = Math.min(toMs, log.timeAt(this.#lastStepOf(node, next)));
    const stalledMs = (name: string): number => this.#longestStall([name], fromMs, untilMs)?.overlapMs ?? 0;
    if (next <= index || untilMs - fromMs - stalledMs(node) - stalledMs(observer) < partitionMsMin)
      return undefined;
    const attemptsOf = (name: string): readonly number[] =>
      attempts.filter((at) => log.steps[at]?.node === name);
    // A node that receives requests and sends nothing is not cut off.
    if (
      attemptsOf(node).length === 0 &&
      this.#outages.hasHeard(node, observer, fromMs, untilMs - silentMsDefault)
    )
      return undefined;
    // Responses may be among the missing steps. Then only the repeated attempts of both sides are evidence.
    if (
      this.#outages.isIncomplete(observer, first) &&
      [node, observer].some((name) => attemptsOf(name).length < 2)
    )
      return undefined;
    // The step of a failure detector names the peer.
    const shown = attemptsOf(observer).find((at) => groupOf(log.steps[at]?.core ?? '') === undefined);
    // A connection needs both directions, but datagrams show which one works. Those near either end may be from outside of the partition.
    const quarterMs = (untilMs - fromMs) / 4;
    const quartersHeard = (one: string, peer: string): number =>
      [fromMs + quarterMs, fromMs + 2 * quarterMs].filter((ms) =>
        this.#outages.hasHeard(one, peer, ms, ms + quarterMs),
      ).length;
    const lead = quartersHeard(observer, node) - quartersHeard(node, observer);
    const [from, to] = lead === 2 ? [observer, node] : [node, observer];
    const isOneWay = Math.abs(lead) === 2 && !this.#outages.isIncomplete(to, first);
    const link = { from, to, isOneWay, fromMs, toMs: untilMs };
    if (isOneWay) return oneWayCause(shown ?? first, link);
    return { kind: 'partition', index: shown ?? first, text: partitionText(observer, [node]), links: [link] };
  }

  /** A slow link accounts for a degraded path, but not for a silence of several round trips. */
  #degradedLink({ node, observer, index, silentMs = silentMsDefault }: Absence): Cause | undefined {
    const now = instant(this.log.timeAt(index));
    const isDegrading = this.log.steps[index]?.machines.some(({ to }) => to === 'degraded') === true;
    const link = this.degraded.find(
      (one) =>
        node !== observer &&
        one.ends.includes(node) &&
        one.ends.includes(observer) &&
        overlap(one, now) &&
        (one.fault === 'loss' || isDegrading || 2 * one.value > silentMs),
    );
    return link && linkCause(link);
  }

  /** A slow event loop delays every message. A slow disk delays only those of Raft. */
  #slowness({ node, observer, core, index, silentMs = silentMsDefault }: Absence): Cause | undefined {
    const periods = this.slowAt(
      index,
      core.startsWith('raft:') ? ['eventLoop', 'disk'] : ['eventLoop'],
      silentMs / 2,
    );
    return slowCause(
      periods.filter((one) => one.node === node || (one.node === observer && one.resource === 'eventLoop')),
    );
  }

  /**
   * One stall covers most of the silence, including the part after it was noticed. Stalls do not add up, because a node reads its sockets
   * between them. The observer's own stall counts too: afterwards, its timers fire before it reads.
   */
  #stall({ node, observer, index, silentMs = silentMsDefault }: Absence, outage?: Outage): Cause | undefined {
    const atMs = this.log.timeAt(index);
    // The response to an earlier attempt may be among the missing steps.
    const isComplete =
      outage !== undefined && !this.#outages.isIncomplete(observer, outage.attempts[0] as number);
    const fromMs = Math.min(atMs - silentMs, isComplete ? outage.fromMs : atMs);
    const toMs = Math.max(atMs, outage?.toMs ?? atMs);
    const stall = this.#longestStall([node, observer], fromMs, toMs);
    if (stall === undefined || stall.fromMs > atMs || 2 * stall.overlapMs <= toMs - fromMs) return undefined;
    return stallCause(stall, this.stalls);
  }

  #longestStall(
    nodes: readonly string[],
    fromMs: number,
    toMs: number,
  ): (Stall & { readonly overlapMs: number }) | undefined {
    return this.stalls
      .filter((one) => nodes.includes(one.node) && one.fromMs < toMs && one.fromMs + one.ms > fromMs)
      .map((one) => ({
        ...one,
        overlapMs: Math.min(toMs, one.fromMs + one.ms) - Math.max(fromMs, one.fromMs),
      }))
      .toSorted((a, b) => b.overlapMs - a.overlapMs)[0];
  }

  /** Says which trace is missing, if one is. */
  #unknown(absence: Absence): Cause {
    const { node, index } = absence;
    const { log } = this;
    const start = this.#boundariesOf(absence).find(
      (one) => one.index > index && one.end === undefined,
    )?.index;
    const last = this.#lastStepOf(node, start ?? log.length);
    const timeOf = (at: number): string => timeIn(log, log.timeAt(at));
    if (last >= index) return unknownCause(index);
    // A manager starts its components one after another.
    const before = this.rare.findLast(
      ({ step, index: at }) => at <= last && step.node === node && step.core === 'manager',
    )?.step;
    const after = log.steps[start ?? -1];
    if (
      before?.input.type === 'START' &&
      after &&
      Math.abs(originOf(after) - originOf(before)) < clockJumpMsMin
    )
      return unknownCause(last, `${node} was still starting`);
    if (last !== -1)
      return unknownCause(
        last,
        `the trace of ${node} ends at ${timeOf(last)}, without a failure or shutdown`,
      );
    if (start !== undefined)
      return unknownCause(start, `the trace of ${node} begins only at ${timeOf(start)}`);
    return unknownCause(index, `there is no trace of ${node}`);
  }

  /** The last step of a node's cores before an index; -1 if there is none. */
  #lastStepOf(node: string, before: number): number {
    const { steps, lastOf } = this.log;
    let at = Math.min(before - 1, lastOf.get(node) ?? -1);
    while (at >= 0 && (steps[at]?.node !== node || steps[at]?.core === 'world')) at--;
    return at;
  }
}
