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
  instant,
  listed,
  overlap,
  type Period,
  unknownCause,
} from './incident.ts';
import { Leaders } from './leaders.ts';
import { Lifetimes } from './lifetimes.ts';
import { type Disconnection, isNoResponse, type Outage, Outages, retryMsMax } from './outages.ts';
import { recordedCause } from './reasons.ts';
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
/** A node reports an unavailable host within this time. */
const reportLagMs = 10_000;
/** A sentence names at most this many causes. */
const causesMax = 3;
/** During a partition, the traces of its two sides are collected one after the other. */
const collectionMs = 30_000;

const wordings = {
  refused: (nodes) => `${listed(nodes)} refused connections`,
  starting: (nodes) => `${listed(nodes)} ${nodes.length === 1 ? 'was' : 'were'} still starting`,
  diskFull: (nodes) => `${listed(nodes)} ran out of disk space`,
  untraced: (nodes) => `there is no trace of ${listed(nodes)}`,
} satisfies Record<string, Cause['wording']>;

/** Undefined without a step that shows it. */
function causeAt(index: number | undefined, node: string, what: keyof typeof wordings): Cause | undefined {
  if (index === undefined) return undefined;
  const wording = wordings[what];
  return { kind: what === 'untraced' ? 'unknown' : 'recorded', index, text: wording([node]), wording };
}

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

interface Explained {
  readonly node: string;
  readonly cause: Cause;
}

/** One cause for the absence of several nodes. Undefined if there are none. */
function combined(observer: string, all: readonly Explained[]): Cause | undefined {
  const [first] = all;
  if (first === undefined) return undefined;
  const nodesOf = (some: readonly Explained[]): readonly string[] => some.map(({ node }) => node);
  const links = all.flatMap(({ cause }) => cause.links ?? []);
  if (links.length === all.length && !links.some(({ isOneWay }) => isOneWay))
    return { ...first.cause, links, text: partitionText(observer, nodesOf(all)) };
  const textOf = (words: (cause: Cause) => string): string =>
    Array.from(
      Map.groupBy(all, ({ cause }) => cause.wording ?? words(cause)),
      ([key, alike]) => (typeof key === 'string' ? key : key(nodesOf(alike))),
    )
      .filter(Boolean)
      .slice(0, causesMax)
      .join('; ');
  const summary = textOf(({ text, summary = text }) => summary);
  return { ...first.cause, links, text: textOf(({ text }) => text), summary };
}

const isKnown = ({ cause }: Explained): boolean => cause.kind !== 'unknown';

export class Evidence {
  readonly log: RunLog;
  readonly rare: Rare[] = [];
  readonly stalls: Stall[] = [];
  readonly slow: readonly SlowPeriod[];
  readonly degraded: readonly DegradedLink[];
  readonly leaders: Leaders;
  readonly lifetimes: Lifetimes;
  /** What the nodes have concluded themselves, by the rule of `cluster status`. */
  readonly #oneWay: { readonly index: number; readonly link: BrokenLink }[] = [];
  /** By the node that was not reached. */
  readonly #disconnections: ReadonlyMap<string, readonly Disconnection[]>;
  /** The nodes that probe their peers. */
  readonly #probing = new Set<string>();
  readonly #outages: Outages;
  /** By node and member: the step in which it first knew that member. */
  readonly #met = new Map<string, Map<string, number>>();

  constructor(log: RunLog) {
    this.log = log;
    this.#outages = new Outages(log);
    this.lifetimes = new Lifetimes(log);
    for (const [index, step] of log.steps.entries()) {
      const { node, core, input } = step;
      const { ms } = input as Fields;
      const atMs = log.timeAt(index);
      const notable = notableOf(step);
      if (input.type === 'PAUSED' && typeof ms === 'number')
        this.stalls.push({ node, index, fromMs: atMs, toMs: atMs + ms, ms });
      this.lifetimes.add(step, index, notable);
      if (core === 'swim' || core === 'health') this.#probing.add(node);
      if (core === 'swim') this.#addMembers(step, index);
      this.#outages.add(step, index, notable);
      if (notable !== null)
        this.rare.push({ ...notable, subject: notable.subject ?? this.#dialled(index), index, step, atMs });
    }
    const disconnections = this.#outages.disconnections();
    this.#disconnections = Map.groupBy(disconnections, ({ node }) => node);
    this.leaders = new Leaders(log, this.stalls, disconnections);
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

  /** Whether a node's trace is part of the latest collection, and ends at this time or soon after it. */
  isAtEnd(node: string, ms: number, slackMs = silentMsDefault): boolean {
    const endMs = this.log.timeAt(this.lifetimes.lastStepOf(node));
    return ms + slackMs >= endMs && endMs + collectionMs >= this.log.endMs;
  }

  /**
   * Whether the observer has not heard from a node between a verdict and the end of the latest collection.
   * @param isLasting whether the trace would show the end of that verdict. Otherwise only a recent one counts.
   */
  isStillAbsent({ observer, node, index }: Absence, isLasting: boolean): boolean {
    const isDisconnected = this.#between(observer, node).some(
      ({ isOpen, toMs, fromMs }) =>
        isOpen && fromMs <= this.log.timeAt(index) && this.isAtEnd(observer, toMs),
    );
    const isSilent = !this.#outages.hasHeard(observer, node, this.log.timeAt(index), Infinity);
    const isCurrent = this.isAtEnd(observer, isLasting ? Infinity : this.log.timeAt(index), retryMsMax);
    return isDisconnected || (isSilent && isCurrent);
  }

  /** Whether the observer has connected to a node again after a time. */
  hasReconnected(observer: string, node: string, sinceMs: number): boolean {
    const last = this.#between(observer, node).at(-1);
    return last !== undefined && !last.isOpen && last.toMs >= sinceMs;
  }

  #between(observer: string, node: string): readonly Disconnection[] {
    return this.#disconnections.get(node)?.filter((one) => one.observer === observer) ?? [];
  }

  /** Why a node was not heard from. Every cause of an absence is named here, whatever has noticed it. */
  explain(absence: Absence): Cause {
    const { node, observer, core, index } = absence;
    const { lifetimes } = this;
    const outage = this.#outages.at(observer, node, core, index);
    const unknown = this.#unknown(absence);
    // A node that has no later step, and was never heard again, may have been killed during a stall.
    const mayBeDead = unknown.text !== '' && outage?.end === Infinity;
    const refusal = this.#refusal(absence);
    return (
      lifetimes.endOf(absence) ??
      causeAt(lifetimes.startupAt(absence), node, 'starting') ??
      (outage && refusal === undefined ? this.#rejection(absence, outage) : undefined) ??
      this.oneWayBetween(observer, node, index) ??
      (outage && this.#partition(absence, outage)) ??
      causeAt(refusal, node, 'refused') ??
      causeAt(this.#fullDisk(absence), node, 'diskFull') ??
      causeAt(lifetimes.lateReplicaAt(absence), node, 'starting') ??
      (mayBeDead
        ? undefined
        : (this.#stall(absence, outage) ??
          this.#slowness(absence) ??
          this.#degradedLink(absence) ??
          this.#ownStartup(absence))) ??
      unknown
    );
  }

  /** Why a node did not hear from a majority. The absence of fewer peers does not account for that. */
  explainIsolation(absence: Omit<Absence, 'node'>): Cause {
    const { observer, index } = absence;
    const { core, voters } = this.#nearestCampaign(observer, absence.core, index);
    const peers = voters
      .toSorted()
      .map((node) => ({ node, cause: this.explain({ ...absence, node, core }) }));
    const known = peers.filter(isKnown);
    const told = 2 * known.length > peers.length ? known : peers.filter((peer) => !isKnown(peer));
    const cause = combined(observer, told);
    return cause === undefined || cause.kind === 'unknown' ? unknownCause(index, cause?.text) : cause;
  }

  /** Why a node could not count on the replicas of these hosts during a period. Undefined if there are none. */
  explainUnavailable(
    observer: string,
    hosts: readonly string[],
    core: string,
    period: Period,
  ): Cause | undefined {
    const silentMs = Math.max(silentMsDefault, (period.toMs - period.fromMs) / 2);
    const absence = { observer, core, index: this.log.indexAt((period.fromMs + period.toMs) / 2), silentMs };
    const peers = hosts.map((node) => ({ node, cause: this.explain({ ...absence, node }) }));
    return combined(observer, peers.some(isKnown) ? peers.filter(isKnown) : peers);
  }

  /** The dial that a node refused while it was absent. A peer may notice the absence just before it dials. */
  #refusal({ node, observer, index, silentMs = silentMsDefault }: Absence): number | undefined {
    const atMs = this.log.timeAt(index);
    const noticed = { fromMs: atMs - silentMs, toMs: atMs + silentMsDefault };
    const isNear = (dial: number): boolean => overlap(instant(this.log.timeAt(dial)), noticed);
    const refusals = (this.#disconnections.get(node) ?? [])
      .filter((one) => overlap(one, noticed))
      .toSorted((a, b) => Number(b.observer === observer) - Number(a.observer === observer))
      // A dial that timed out had another cause.
      .filter(({ dials, refusals }) => {
        const nearest = dials.findLast((dial) => dial <= index) ?? dials[0];
        return refusals.some((dial) => dial === nearest || isNear(dial));
      })
      .map((one) => one.refusals[0] as number);
    // A node that was heard in between was not yet down.
    return refusals.find((dial) => !this.#outages.hasHeard(observer, node, atMs, this.log.timeAt(dial)));
  }

  /** A full disk stops the replicas of a node, but not its responses to probes. */
  #fullDisk({ node, core, index, silentMs = silentMsDefault }: Absence): number | undefined {
    if (groupOf(core) === undefined) return undefined;
    const nowMs = this.log.timeAt(index);
    return this.rare.find(
      ({ step, code = '', atMs }) =>
        step.node === node &&
        code.endsWith('DISK_FULL') &&
        overlap(instant(atMs), { fromMs: nowMs - silentMs - reportLagMs, toMs: nowMs }),
    )?.index;
  }

  /** A node that is starting does not hear from peers that it has not met yet. */
  #ownStartup({ observer, core, index }: Absence): Cause | undefined {
    const first = this.lifetimes.startupAt({ node: observer, core, index });
    return first === undefined
      ? undefined
      : { kind: 'recorded', index: first, text: wordings.starting([observer]) };
  }

  /** Whether so many voters of a Raft group were down, or knew no leader, that the others cannot have had one. */
  hadNoLeader(core: string, period: Period): boolean {
    const { leaders, log } = this;
    const [part] = leaders.leaderless(core, period);
    if (part?.fromMs !== period.fromMs || part.toMs !== period.toMs) return false;
    const index = log.indexAt((period.fromMs + period.toMs) / 2);
    const unknown = leaders
      .untraced(core, period)
      .filter((node) => !this.lifetimes.endOf({ node, core, index }));
    const { length } = leaders.votersAt(core, period.fromMs);
    return length > 0 && 2 * unknown.length <= length;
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

  /** Both nodes provably ran for a good part of the outage. The time in which either was down or starting does not count. */
  #partition({ node, observer, core, index }: Absence, outage: Outage): Cause | undefined {
    const { log } = this;
    const [own, peer] = [observer, node].map((name) =>
      this.lifetimes.runningAround({ node: name, core, index }),
    );
    if (own === undefined || peer === undefined) return undefined;
    const attempts = outage.attempts.filter((at) => at >= Math.max(own.first, peer.first));
    const [first] = attempts;
    if (first === undefined) return undefined;
    const fromMs = log.timeAt(first);
    const untilMs = Math.min(outage.toMs, log.timeAt(own.last), log.timeAt(peer.last));
    const stalledMs = (name: string): number => this.#longestStall([name], fromMs, untilMs)?.overlapMs ?? 0;
    if (untilMs - fromMs - stalledMs(node) - stalledMs(observer) < partitionMsMin) return undefined;
    const isTooSlow = (one: SlowPeriod): boolean =>
      one.resource === 'eventLoop' &&
      [node, observer].includes(one.node) &&
      overlap(one, { fromMs, toMs: untilMs }) &&
      2 * one.latencyMs > untilMs - fromMs;
    if (this.slow.some(isTooSlow)) return undefined;
    // A replica that is not open yet ignores Raft messages. Where nodes probe each other, a probe or a connection must have failed too.
    const isOfDetector = (at: number): boolean => groupOf(log.steps[at]?.core ?? '') === undefined;
    if (this.#probing.has(observer) && !attempts.some((at) => isOfDetector(at) && log.timeAt(at) <= untilMs))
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
    const shown = attemptsOf(observer).find(isOfDetector);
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
    const start = this.lifetimes.nextStart(absence);
    const last = this.lifetimes.lastStepOf(node, start);
    const timeOf = (at: number): string => timeIn(log, log.timeAt(at));
    if (last >= index) return unknownCause(index);
    if (last !== -1)
      return unknownCause(
        last,
        `the trace of ${node} ends at ${timeOf(last)}, without a failure or shutdown`,
      );
    if (start !== undefined)
      return unknownCause(start, `the trace of ${node} begins only at ${timeOf(start)}`);
    return causeAt(index, node, 'untraced') as Cause;
  }
}
