/**
 * Ends a generation that still has a quorum, without revoking a node.
 *
 * Setting replicas aside one by one is not enough: the others would readmit each emptied host, or move its replica, and keep their quorum.
 * So a majority first pauses, which can be undone. Only then is each paused replica set aside, if it has not run in between. From the
 * moment at which all of them are paused, the generation commits nothing, and so it can neither readmit nor replace any of them.
 *
 * A replica counts only if its latest configuration has exactly the expected voters. A later configuration could not have been committed
 * without one of that majority (Raft thesis 4.1, 4.3).
 */
import { tryControl } from '../../network/messaging/peer-support.ts';
import type { ExtendedRecoveryStep, SurvivorReport } from '../../network/messaging/recovery-schemas.ts';
import { controlMessages } from '../../network/messaging/control-messages.ts';
import { isMajority, refusal, type SurvivorReports, survivorsIn } from './recovery-plan.ts';
import type { RecoveryServerParts } from './recovery-server.ts';
import { reservedBytes } from './set-aside-adapter.ts';

/** Well below the time after which a paused replica resumes. */
const responseMs = 10_000;

/** The current voters, if a majority of them can stop. @throws ClusterError `MANAGER_RECOVERY_REFUSED` */
export async function votersToStop(
  { messenger }: Pick<RecoveryServerParts, 'messenger'>,
  group: number,
  log: string,
  reports: SurvivorReports,
  signal: AbortSignal | undefined,
): Promise<readonly string[]> {
  const running = survivorsIn(reports, log).filter((one) => one.log === log && one.directory === null);
  const voters = (running[0]?.voters ?? []).toSorted();
  const [request, call] = [{ step: 'check', group } as const, { timeoutMs: responseMs, signal }];
  const problems = await Promise.all(
    voters.map(async (id) => {
      if (!reports.has(id)) return `${id} does not respond`;
      const reply = await tryControl(messenger, id, controlMessages.extendedRecoveryStep, request, call);
      if (reply.type !== 'response') return `${id} does not respond`;
      return 'failure' in reply.value ? `${id}: ${reply.value.failure.message}` : null;
    }),
  );
  if (isMajority(voters, (id) => problems[voters.indexOf(id)] === null)) return voters;
  throw refusal(
    group,
    `no majority of its voters can stop (${problems.filter((one) => one !== null).join('; ')})`,
    'Fix that, and retry. No state changed.',
  );
}

/**
 * A full disk would also stop the other shards of this node. It needs the backup's part three times: staged, installed, and as a database.
 * @throws ClusterError `MANAGER_RECOVERY_REFUSED`
 */
export async function checkSpaceToRestore(
  { context, shardHost }: Pick<RecoveryServerParts, 'context' | 'shardHost'>,
  group: number,
  backupBytes: number,
): Promise<void> {
  const bytes = 3 * backupBytes + (await shardHost.sizeOf(group));
  const [needed, free] = [bytes + Math.min(bytes, reservedBytes), await shardHost.freeBytes()];
  if (free < needed)
    throw refusal(
      group,
      `the restore needs ${needed} bytes of disk space on ${context.nodeId}, but ${free} are free`,
      'Free some space, or use another node. No state changed.',
    );
}

type Step = Extract<ExtendedRecoveryStep, { readonly recovery: string }>;
type Ask = (to: string, request: Step, timeoutMs?: number) => Promise<SurvivorReport>;

/** The coordinator's side of one attempt. */
export class QuorumStop {
  /** The transactions that were prepared on the voters when they paused. */
  readonly prepared: string[] = [];
  readonly #voters: readonly string[];
  readonly #request: Omit<Step, 'step'>;
  readonly #ask: Ask;
  /** The voters that no longer count, and why. */
  readonly #problems = new Map<string, string>();
  readonly #asked: readonly string[];

  constructor(
    voters: readonly string[],
    reachable: readonly string[],
    request: Omit<Step, 'step'>,
    ask: Ask,
  ) {
    this.#voters = voters;
    this.#request = request;
    this.#ask = ask;
    this.#asked = voters.filter((id) => reachable.includes(id));
    for (const id of voters) if (!reachable.includes(id)) this.#problems.set(id, `${id} does not respond`);
  }

  /** Whether a majority of the voters has completed every step so far. */
  get isMajority(): boolean {
    return isMajority(this.#voters, (id) => !this.#problems.has(id));
  }

  get isUnanimous(): boolean {
    return this.#problems.size === 0;
  }

  get shortfall(): string {
    return `no majority of its voters ${this.#voters.join(', ')} has stopped (${[...this.#problems.values()].join('; ')})`;
  }

  pause(): Promise<void> {
    return this.#atEachVoter(async (id) => {
      const { has, prepared, replicas } = await this.#ask(
        id,
        { ...this.#request, step: 'pause' },
        responseMs,
      );
      const { log, voters } = replicas[0] ?? { log: null, voters: [] };
      this.prepared.push(...prepared);
      if (has !== 'vote' || log !== this.#request.log || voters.toSorted().join() !== this.#voters.join())
        this.#problems.set(id, `${id} cannot vote, or its voters are changing`);
    });
  }

  stop(): Promise<void> {
    return this.#atEachVoter((id) => this.#ask(id, { ...this.#request, step: 'stop' }));
  }

  /** Reopens the replicas that are still paused. One that misses the request does so after its timeout. */
  async resume(): Promise<void> {
    await Promise.allSettled(
      this.#asked.map((id) => this.#ask(id, { ...this.#request, step: 'resume' }, responseMs)),
    );
  }

  async #atEachVoter(work: (id: string) => Promise<unknown>): Promise<void> {
    await Promise.all(
      this.#voters
        .filter((id) => !this.#problems.has(id))
        .map((id) => work(id).catch((error: unknown) => this.#problems.set(id, (error as Error).message))),
    );
  }
}
