/**
 * Joins a cluster: contacts the seeds until one responds, then verifies that this node and at least one member accept
 * each other's certificates. Gossip needs only a shared key, so without the second step a node with a different CA
 * would appear to have joined but could not connect to any node.
 */
import type { Clock, ClusterError } from '@cluster/core';
import { backoffMs, onAbort, StallMeter } from '@cluster/core/support';
import { jitterOf } from '../../base/jitter.ts';
import type { MembershipPort } from './ports.ts';
import type { MessengerComponent } from '../messaging/ports.ts';
import { Deadline } from '../../base/deadline.ts';
import { asClusterError, managerError } from '../../base/errors.ts';
import { tagNames } from './node-info.ts';

export interface JoinOptions {
  readonly clock: Clock;
  readonly membership: MembershipPort;
  readonly messenger: MessengerComponent;
  readonly seeds: readonly string[];
  /** The replicas, to which this node connects in any case. */
  readonly replicas: readonly string[];
  readonly timeoutMs: number;
  readonly retryMs: number;
  readonly signal: AbortSignal | undefined;
  /** Called after each round of the seeds, whether or not one has answered. */
  readonly onRound?: (() => void) | undefined;
  /** Aborts when the node leaves, stops or fails. Retries would then only keep its process alive until the timeout. */
  readonly closed?: AbortSignal;
}

/** Resolves to the number of seeds that answered. */
export async function join(options: JoinOptions): Promise<number> {
  const { timeoutMs, signal } = options;
  // When many nodes start on few cores, CPU starvation would time out a join just before it succeeds.
  const stalls = new StallMeter(options.clock);
  const deadline = new Deadline(stalls.startClock(lostShareMax * timeoutMs), timeoutMs, signal);
  try {
    const { answered, tookMs } = await contactSeeds(options, deadline);
    // When many nodes start together, all responses are slow. Contacting more members early would make them slower.
    await connectToOne(options, deadline, Math.max(attemptDelayMinMs, tookMs));
    return answered;
  } finally {
    stalls.stop();
  }
}

/** Caps the time in which this process gets no CPU, as a multiple of the timeout. */
const lostShareMax = 4;

interface Contact {
  readonly answered: number;
  readonly tookMs: number;
}

async function contactSeeds(options: JoinOptions, deadline: Deadline): Promise<Contact> {
  const { clock, membership, seeds, retryMs } = options;
  const { signal } = deadline;
  const jitter = jitterOf(membership.self().id);
  for (;;) {
    let failure: ClusterError;
    const startedMs = clock.nowMs();
    try {
      const answered = await membership.join(seeds, signal ?? new AbortController().signal);
      return { answered, tookMs: clock.nowMs() - startedMs };
    } catch (error) {
      failure = asClusterError(error, 'MANAGER_JOIN_FAILED');
    } finally {
      options.onRound?.();
    }
    if (signal?.aborted !== true && failure.retry === 'useless') throw failure;
    // A seed that was slow to fail is overloaded, and the nodes that it failed must not return together.
    const tookMs = clock.nowMs() - startedMs;
    await pause(
      options,
      deadline,
      Math.max(retryMs, Math.min(jitter(tookMs / 8), deadline.leftMs / 4)),
      failure,
    );
  }
}

/** Waits before a retry. @throws ClusterError if there must be none. */
async function pause(
  { closed, retryMs, seeds }: JoinOptions,
  deadline: Deadline,
  delayMs: number,
  failure: ClusterError,
): Promise<void> {
  const isClosed = (): boolean => closed?.aborted === true;
  if (deadline.leftMs <= retryMs || isClosed()) throw joinFailed(seeds, failure);
  await deadline.sleep(delayMs, (wake) => onAbort(closed, wake));
  if (isClosed()) throw joinFailed(seeds, failure);
  deadline.check('MANAGER_JOIN_FAILED', failure);
}

async function connectToOne(options: JoinOptions, deadline: Deadline, patienceMs: number): Promise<void> {
  const { membership, messenger, replicas, retryMs } = options;
  for (;;) {
    const self = membership.self().id;
    const others = membership
      .members()
      .filter(
        ({ id, state, tags }) => id !== self && state === 'Alive' && tags[tagNames.transport] !== undefined,
      )
      .map(({ id }) => id);
    // Members without a transport are other software that speaks this gossip: they have no certificates to check.
    if (others.length === 0) return;
    // A connected member and this node have accepted each other's certificates.
    const isConnected = (): boolean => others.some((id) => messenger.isConnected(id));
    // The transport would keep dialing the slower members after one has responded.
    const round = new AbortController();
    const stopForwarding =
      deadline.signal && onAbort(deadline.signal, () => round.abort(deadline.signal?.reason));
    const failures = await contactStaggered(
      contactOrder(self, others, replicas),
      { ...options, patienceMs, isConnected },
      deadline,
      (id) => messenger.ping(id, { timeoutMs: Math.max(1, deadline.leftMs), signal: round.signal }),
    );
    stopForwarding?.();
    round.abort();
    if (failures === null) return;
    const failure = mostUseful(failures);
    if (isRefusal(failure)) throw failure;
    await pause(options, deadline, retryMs, failure);
  }
}

/**
 * The minimum delay before the next member is contacted as well. The delay is at least the time that the seeds took, and doubles
 * with each member.
 */
const attemptDelayMinMs = 250;

/**
 * Contacts the members one after another until one responds. The next is tried when the previous one has failed or is slow. One
 * response is enough: a hundred nodes that start together could not cope with each connecting to all others.
 * @returns the errors of all members; null when one has responded, or has connected to this node meanwhile.
 */
function contactStaggered(
  members: readonly string[],
  {
    clock,
    patienceMs,
    isConnected,
  }: Pick<JoinOptions, 'clock'> & { readonly patienceMs: number; readonly isConnected: () => boolean },
  deadline: Deadline,
  ask: (member: string) => Promise<unknown>,
): Promise<readonly ClusterError[] | null> {
  return new Promise((resolve) => {
    const failures: ClusterError[] = [];
    let [asked, isOver] = [0, false];
    const end = (outcome: readonly ClusterError[] | null): void => {
      isOver = true;
      resolve(outcome);
    };
    const askNext = (): void => {
      const member = members[asked];
      if (isOver) return;
      if (isConnected()) return end(null);
      if (member === undefined) return;
      asked++;
      let isLast = true;
      const goOn = (): void => {
        if (isLast) askNext();
        isLast = false;
      };
      const patience = clock.setTimer(backoffMs(patienceMs, Math.min(asked - 1, 16)), goOn);
      ask(member).then(
        () => {
          patience.cancel();
          return end(null);
        },
        (error: unknown) => {
          patience.cancel();
          failures.push(asClusterError(error));
          const isTimeUp = deadline.leftMs === 0 || deadline.signal?.aborted === true;
          if (isTimeUp || failures.length === members.length) end(failures);
          else goOn();
        },
      );
    };
    askNext();
  });
}

/**
 * The order in which members are contacted: by name, starting after this node's name, so that nodes that start together do not all
 * pick the same member. One replica comes first, because this node connects to it in any case; the nodes are spread evenly over the
 * replicas. If that one is slow, the other replicas are probably as busy, so any other member comes next.
 */
function contactOrder(
  self: string,
  others: readonly string[],
  replicas: readonly string[],
): readonly string[] {
  const rank = (name: string): number => (name > self ? 0 : 1);
  const ordered = others.toSorted((a, b) => rank(a) - rank(b) || (a < b ? -1 : 1));
  const holders = others.filter((name) => replicas.includes(name)).toSorted();
  const first = holders[others.filter((name) => name < self).length % holders.length];
  return first === undefined ? ordered : [first, ...ordered.filter((name) => name !== first)];
}

/** Whether one side has refused the other, for its certificate, cluster or version. Waiting changes none of them. */
const isRefusal = ({ retry, fault }: ClusterError): boolean => retry === 'useless' || fault === 'peer';

/** The most useful of several errors: one that no retry can fix, if there is any. */
const mostUseful = (failures: readonly ClusterError[]): ClusterError =>
  failures.find(isRefusal) ?? (failures[0] as ClusterError);

function joinFailed(seeds: readonly string[], cause: ClusterError): ClusterError {
  return managerError(
    'MANAGER_JOIN_FAILED',
    `Could not join through any of the seeds ${seeds.join(', ')}: ${cause.line}`,
    { cause },
  );
}
