/**
 * Explains a timeout by what did not arrive. The trace names only the step that set the timer, which was usually routine.
 *
 * The first question is whom the node waited for: the leader, a peer that the step names, or the receivers of the requests that were sent
 * with the timer. The second is what kept them silent. Only a fault between those nodes and during that wait counts.
 */
import type { TraceStep } from '@cluster/core';
import { notableOf } from '@cluster/core/internal';
import { printable } from '@cluster/core/support';
import { lastNotAfter, type RunLog, type Sent } from '../run-log.ts';
import type { FaultKind, FaultPeriod } from './faults.ts';
import type { History } from './history.ts';

type Fields = Readonly<Record<string, unknown>>;

/** A step, or a message that was lost or delayed. */
export type Place = number | Sent;

export interface Explanation {
  /** -1: the trace does not show it. */
  readonly cause: Place;
  /** What was missed, as a sentence. */
  readonly why: string;
}

/** A node waits for a peer, from a time until the step `index`. */
interface Wait {
  readonly index: number;
  readonly node: string;
  readonly peer: string;
  readonly fromMs: number;
  readonly toMs: number;
}

type Period = Pick<FaultPeriod, 'kind' | 'index' | 'fromMs' | 'toMs'>;

/** The faults that silence a peer completely. Of two that do so for equally long, the one that is listed first is the cause. */
const silencing: readonly FaultKind[] = ['down', 'held', 'silent', 'partition', 'cut', 'disconnected'];
const timeoutName = /timeout|deadline|patience|expir|retry|resend/i;
/** The name of a delay that is a plain number does not say what it is for. */
const plainDelay = /xstate\.after\.\d/;
/** The inputs with which an engine reports that a timer of its own has fired. */
const expiryName = /(?:EXPIRED|TIMEOUT|TIMED_OUT)$/;
/** The inputs with which a port reports that a peer is gone. */
const reportName = /(?:LOST|CLOSED|FAILED|ENDED)$/;
/** A request, its relay, and their two responses. */
const hopsMax = 4;
/** Bounds each search, so that the time to explain a step does not grow with the trace. */
const searchedMax = 2000;
/** The clocks of real nodes may differ by this much. */
const clockSkewMs = 100;
/** A busy machine stalls briefly all the time. A shorter stall of a real node counts only if it takes half of the wait. */
const stallMsMin = 1000;

export const timerOf = ({ input }: TraceStep): string | undefined =>
  input.type === 'TIMER' ? String((input as Fields)['timer']) : undefined;

/** @returns undefined for a step that missed nothing, as far as the trace shows. */
export function explainTimeout(history: History, index: number): Explanation | undefined {
  const step = history.log.steps[index] as TraceStep;
  const timer = timerOf(step);
  if (timer === undefined) {
    const { type, event } = step.input as {
      readonly type: string;
      readonly event?: { readonly type?: string } | null;
    };
    if (reportName.test(type)) return ofReport(history, step, index);
    if (!expiryName.test(event?.type ?? type)) return undefined;
    const [peer = history.lastSender(step.node, step.core, index)] = peersNamed(history, step, index);
    return peer === undefined ? undefined : ofPeers(history, step, index, [peer]);
  }
  const moves = step.machines.some(({ from, to }) => from !== to);
  if (!moves && !timeoutName.test(timer)) return undefined;
  if (/electionTimeout/.test(timer)) {
    // A follower only checks when it has last heard from the leader.
    if (!moves && !step.effects.some(({ type }) => type === 'send')) return undefined;
    const leader = history.leaderBefore(step.node, step.core, index);
    if (leader !== undefined) return ofLeader(history, step, index, leader);
    if (reachesMajority(history, index)) return undefined;
  }
  const peers = peersNamed(history, step, index);
  const isTimeout = peers.length > 0 || timeoutName.test(timer) || plainDelay.test(timer);
  return (
    ofPeers(history, step, index, peers) ?? (isTimeout ? ofRequests(history, step, index, peers) : undefined)
  );
}

function ofLeader(history: History, step: TraceStep, index: number, leader: string): Explanation | undefined {
  const { log, faults } = history;
  const end = history.endOfLeadership(leader, step.core, index);
  if (leader === step.node) return { cause: end, why: `${printable(leader)} was the last leader.` };
  // What a former leader sends, such as its own vote request, does not end the wait.
  const wait = waitFor(history, index, leader, end === -1 ? index : end);
  const ended: Period[] =
    end === -1 ? [] : [{ kind: 'down', index: end, fromMs: log.timeAt(end), toMs: Infinity }];
  const fault = longest(wait, [...ended, ...silencers(history, wait, false)]);
  const missed = missedBy(history, wait, false).filter(({ by }) => log.steps[by]?.core === step.core);
  const isMain =
    fault !== undefined && (2 * overlap(fault, wait) >= wait.toMs - wait.fromMs || fault.toMs >= wait.toMs);
  const why = `No heartbeat arrived from the leader ${printable(leader)}.`;
  const cause =
    (isMain ? undefined : worstOf(history, missed, wait.toMs)) ??
    (fault && (missed.find((sent) => faults.of(sent) === fault.index) ?? fault.index));
  if (cause !== undefined) return { cause, why };
  // A lost connection shortens the timeout, even if the leader is well.
  if (reportName.test(log.steps[log.causeOf(index)]?.input.type ?? '')) return undefined;
  const delays = faults.on(leader, step.node, wait.fromMs, wait.toMs, ['slow', 'delay', 'drift']);
  // The recorded cause would lead to an earlier election, and to the fault of that one.
  return { cause: delays.findLast((one) => one.index < index)?.index ?? -1, why };
}

/** An election needs no more than a majority, so a fault of the other nodes has not delayed it. */
function reachesMajority(history: History, index: number): boolean {
  const peers = history.receiversOf(index);
  const missing = peers.filter((peer) => {
    const wait = waitFor(history, index, peer, index);
    return silencers(history, wait, true).length > 0;
  });
  return 2 * missing.length <= peers.length;
}

function ofPeers(
  history: History,
  step: TraceStep,
  index: number,
  peers: readonly string[],
): Explanation | undefined {
  const setBy = history.log.causeOf(index);
  const found = peers
    // A step that names many peers, as when a leader steps down, has missed only some of them.
    .filter(
      (peer) =>
        peers.length === 1 || setBy === -1 || history.lastContact(step.node, peer, step.core, index) < setBy,
    )
    .flatMap((peer) => {
      const wait = waitFor(history, index, peer, index);
      const fault = longest(wait, silencers(history, wait, true));
      if (fault === undefined) return [];
      const isGone = fault.kind !== 'cut' && fault.kind !== 'partition' && fault.toMs >= wait.toMs;
      return isGone || 2 * overlap(fault, wait) >= wait.toMs - wait.fromMs ? [{ wait, fault }] : [];
    });
  // The node had coped with the earlier faults.
  const { wait, fault } = found.toSorted((a, b) => a.fault.index - b.fault.index).at(-1) ?? {};
  if (wait === undefined || fault === undefined) return undefined;
  const missed = missedBy(history, wait, true).find((sent) => history.faults.of(sent) === fault.index);
  return { cause: missed ?? fault.index, why: `Nothing arrived from ${printable(wait.peer)}.` };
}

/** @param peers if the step names some, only their messages count. */
function ofRequests(
  history: History,
  step: TraceStep,
  index: number,
  peers: readonly string[],
): Explanation | undefined {
  const { log } = history;
  const setBy = log.causeOf(index);
  if (setBy === -1) return undefined;
  if (!history.hasFates)
    return peers.length === 0 ? ofPeers(history, step, index, history.receiversOf(setBy)) : undefined;
  const exchanged = exchangeOf(log, setBy, index).filter(
    ({ from, to }) => peers.length === 0 || peers.includes(from) || peers.includes(to),
  );
  const cause = worstOf(history, exchanged, log.timeAt(index));
  return cause && { cause, why: 'No response arrived in time.' };
}

/** A port reports a failure, and the trace does not say which step of another node made it fail. */
function ofReport(history: History, step: TraceStep, index: number): Explanation | undefined {
  const { log, faults } = history;
  if (log.messageOf(index) !== undefined) return undefined;
  const { node, input } = step;
  const toMs = log.timeAt(index);
  if ((input as Fields)['what'] === 'storage') {
    const fault = faults.on(node, node, toMs, toMs, ['disk']).find((one) => one.index < index);
    return fault && { cause: fault.index, why: 'The disk failed.' };
  }
  const named = peersNamed(history, step, index);
  const [peer, another] = named.length > 0 ? named : history.receiversOf(log.causeOf(index));
  if (peer === undefined || another !== undefined) return undefined;
  const isOrderly = input.type === 'CLOSED' && notableOf(step)?.kind === 'change';
  const contact = history.lastContact(node, peer, step.core, index);
  const wait = { index, node, peer, fromMs: contact === -1 ? toMs : log.timeAt(contact), toMs };
  const all = isOrderly ? [] : silencers(history, wait, true);
  // A peer may have restarted before the end of its connection is noticed.
  const fault =
    longest(
      wait,
      all.filter((one) => one.toMs >= toMs),
    ) ?? all.findLast((one) => one.kind === 'down' && toMs - one.toMs < clockSkewMs);
  return fault && { cause: fault.index, why: `${printable(peer)} was unreachable.` };
}

/** The other nodes that a step is about: in its input, the name of its timer, the machines that it moves, or its failure record. */
function peersNamed(history: History, step: TraceStep, index: number): readonly string[] {
  const { peer, node, life, timer } = step.input as Fields;
  const { kind, subject } = notableOf(step) ?? {};
  const { log } = history;
  const inputs = log.ledTo(index).map((at) => log.steps[at]?.input as Fields);
  const texts = [
    inputs.find(({ type }) => type === 'FAILURE')?.['nodeId'],
    peer,
    node,
    life,
    kind === 'suspicion' || kind === 'failure' ? subject : undefined,
    typeof timer === 'string' ? timer.split('xstate.after.')[0] : undefined,
    ...step.machines.filter(({ from, to }) => from !== to).map(({ instance }) => instance),
  ];
  // An ID, such as that of a lease or a transaction, has the name of its node between dots.
  const words = texts
    .flatMap((text) => (typeof text === 'string' ? text.split(/[/: ]/) : []))
    .flatMap((word) => (history.isNode(word) ? [word] : [word.replace(/\.[^.]*$/, ''), ...word.split('.')]));
  return [...new Set(words)].filter((word) => word !== step.node && history.isNode(word));
}

/** The wait begins with the last contact up to the step `until`, or when the timer was set, whichever is later. */
function waitFor(history: History, index: number, peer: string, until: number): Wait {
  const { log } = history;
  const step = log.steps[index] as TraceStep;
  const contact = history.lastContact(step.node, peer, step.core, until);
  // A timer may set itself again for the rest of the wait.
  let setBy = log.causeOf(index);
  for (let count = 0; count < searchedMax && setBy > contact && onlyRestarts(log.steps[setBy], step); count++)
    setBy = log.causeOf(setBy);
  const since = Math.max(contact, setBy);
  return {
    index,
    node: step.node,
    peer,
    fromMs: log.timeAt(since === -1 ? index : since),
    toMs: log.timeAt(index),
  };
}

const onlyRestarts = (earlier: TraceStep | undefined, step: TraceStep): boolean =>
  earlier !== undefined &&
  timerOf(earlier) === timerOf(step) &&
  earlier.effects.every(({ type }) => type === 'setTimer');

/** @param isRequested the peer only responds, so a fault on the way to it counts too. */
function silencers(history: History, wait: Wait, isRequested: boolean): readonly FaultPeriod[] {
  const { log, faults } = history;
  const { index, node, peer, fromMs, toMs } = wait;
  const { core } = log.steps[index] as TraceStep;
  const outward = isRequested ? faults.on(node, peer, fromMs, toMs, ['cut']) : [];
  return [...faults.on(peer, node, fromMs, toMs, silencing), ...outward].filter((fault) => {
    const { node: affected, input } = log.steps[fault.index] as TraceStep;
    if (fault.index >= index || (fault.kind === 'down' && affected === node)) return false;
    if (fault.kind === 'held' && log.isReal)
      return overlap(fault, wait) >= Math.min(stallMsMin, (toMs - fromMs) / 2);
    if (fault.kind !== 'silent' && fault.kind !== 'disconnected') return true;
    // A trace may end while its node runs on, and a node has several connections to a peer.
    const contact = history.lastContact(node, peer, core, index);
    const isHeardSince = contact !== -1 && log.timeAt(contact) > fault.fromMs + clockSkewMs;
    const { cores = [core] } = input as { readonly cores?: readonly string[] };
    return !isHeardSince && cores.includes(core);
  });
}

const overlap = (fault: Period, { fromMs, toMs }: Wait): number =>
  Math.min(fault.toMs, toMs) - Math.max(fault.fromMs, fromMs);

/** The fault that accounts for most of a wait. A lost connection is only a symptom, so any other fault comes first, except a later stall. */
function longest(wait: Wait, faults: readonly Period[]): Period | undefined {
  const lostAt = faults.find(({ kind, toMs }) => kind === 'disconnected' && toMs >= wait.toMs)?.index;
  return faults
    .filter(({ kind, index }) => kind !== 'held' || index < (lostAt ?? Infinity))
    .toSorted(
      (a, b) =>
        Number(a.kind === 'disconnected') - Number(b.kind === 'disconnected') ||
        overlap(b, wait) - overlap(a, wait) ||
        silencing.indexOf(a.kind) - silencing.indexOf(b.kind),
    )[0];
}

const hasArrived = ({ fates }: Sent, byMs: number): boolean =>
  fates.some(({ fate, at }) => fate === 'delivered' && at < byMs);

/** The messages of a wait that did not arrive within it. */
function missedBy(
  history: History,
  { node, peer, fromMs, toMs }: Wait,
  isRequested: boolean,
): readonly Sent[] {
  const over = (from: string, to: string): Sent[] =>
    history.sent(from, to, fromMs, toMs).take(searchedMax).toArray();
  return [...over(peer, node), ...(isRequested ? over(node, peer) : [])].filter(
    (sent) => !hasArrived(sent, toMs),
  );
}

/** The message that best explains a timeout: one that a fault has lost, one lost by chance, or one that a fault has delayed. */
function worstOf({ faults }: History, messages: readonly Sent[], byMs: number): Sent | undefined {
  const isLost = (sent: Sent): boolean =>
    !hasArrived(sent, byMs) &&
    sent.fates.some(({ fate, at }) => fate !== 'delivered' && fate !== 'duplicated' && at <= byMs);
  const hit = messages
    .filter((sent) => faults.of(sent) !== -1)
    .toSorted((a, b) => faults.of(b) - faults.of(a));
  return hit.find(isLost) ?? messages.find(isLost) ?? hit.find((sent) => !hasArrived(sent, byMs)) ?? hit[0];
}

/** The requests that the machine of a timer has sent since it set the timer, and the messages that followed from them. */
function exchangeOf(log: RunLog, setBy: number, index: number): readonly Sent[] {
  const step = log.steps[index] as TraceStep;
  const isOwn = ({ node, core }: TraceStep): boolean => node === step.node && core === step.core;
  const [owner] = step.machines;
  const hops = new Map([[setBy, 0]]);
  for (let at = setBy + 1; at < Math.min(index, setBy + searchedMax); at++) {
    const other = log.steps[at] as TraceStep;
    if (
      isOwn(other) &&
      other.machines.some(
        ({ machine, instance }) => machine === owner?.machine && instance === owner.instance,
      )
    )
      hops.set(at, 0);
  }
  const messages: Sent[] = [];
  for (const [at, count] of hops) {
    messages.push(...sentBy(log, at));
    const sender = log.steps[at] as TraceStep;
    for (const next of log.ledTo(at)) {
      const follower = log.steps[next] as TraceStep;
      const isLocal = follower.node === sender.node;
      const continues = isLocal
        ? follower.core === sender.core
        : follower.node !== step.node && count + 1 < hopsMax;
      if (
        continues &&
        next < index &&
        follower.input.type !== 'TIMER' &&
        hops.size < searchedMax &&
        !hops.has(next)
      )
        hops.set(next, count + Number(!isLocal));
    }
  }
  return messages;
}

function sentBy(log: RunLog, index: number): readonly Sent[] {
  const [messages, ms] = [log.messages, log.timeAt(index)];
  const sent: Sent[] = [];
  for (let at = lastNotAfter(messages, ms, ({ sentAt }) => sentAt); messages[at]?.sentAt === ms; at--)
    if (messages[at]?.by === index) sent.push(messages[at] as Sent);
  return sent.reverse();
}
