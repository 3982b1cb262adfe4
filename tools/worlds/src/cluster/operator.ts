/**
 * The operator's view of the cluster, which comes only from `status()`, `healthCheck()` and `survives()`, and its response to what they
 * say.
 */
import type { Prng } from '@cluster/core';
import type { ClusterStatus, ManagerConfigInput } from '@cluster/manager';
import { ClientProcess } from './client-process.ts';
import type { Caller, Clients } from './clients.ts';
import type { Deployment } from './deployment.ts';
import type { History } from './history.ts';
import { invariants } from './invariants.ts';
import type { Machine } from './machine.ts';
import { pick, type Workload } from './mix.ts';
import type { Manager } from './node-process.ts';

/** The part of the control store that a restore or recovery must keep. */
export interface DurableRecords {
  readonly usedKeys: readonly number[];
  readonly revoked: readonly string[];
}

export interface Backup {
  readonly file: string;
  /** What the control store had before the backup began. */
  readonly records: DurableRecords;
  /** The history of the cluster that it was taken of. */
  readonly history: History;
  /** The backup as a read in that history. What it has read shows when it is restored. */
  readonly read: ReturnType<History['begin']>;
}

/** How long a node may be unready before the operator follows its advice. */
const patienceMs = 8000;
const recoveryMs = 90_000;
/** A failure can still show for this long after all nodes are ready, as when the lease of a crashed process expires. */
const aftermathMs = 1000;
const callsMs = 45_000;
const discardMs = 3000;
/** A node reports its role in a discarded log until the files are deleted. */
const deletionMs = 200;

interface SeenLeader {
  readonly nodeId: string;
  readonly atMs: number;
}

export class Operator {
  readonly deployment: Deployment;
  readonly clients: Clients;
  readonly prng: Prng;
  readonly backups: Backup[] = [];
  /** The nodes that the operator has added as learners. */
  readonly learners = new Set<string>();
  /** The certificates that the operator has revoked. */
  revoked = new Set<string>();
  /** A recovery has lost the control store, and with it the outcomes of prepared transactions. */
  hasLostDecisions = false;
  /** The record of a rolling restart could not be removed, so the next one resumes it. */
  hasUnfinishedRestart = false;
  lastAction = '';
  readonly #unreadySinceMs = new Map<Machine, number>();
  readonly #leaders = new Map<number, SeenLeader>();

  constructor(deployment: Deployment, clients: Clients, prng: Prng) {
    this.deployment = deployment;
    this.clients = clients;
    this.prng = prng;
  }

  /** Records an action in the timeline and in the coverage counters. */
  did(action: string, detail = ''): void {
    this.deployment.note(`${action} ${detail}`);
    this.deployment.world.counters.add(action);
    this.lastAction = action;
  }

  wait(durationMs: number): Promise<void> {
    return this.deployment.world.wait(durationMs);
  }

  /** Polls, less often as time passes. @returns the first result that is not null; null after the timeout. */
  async until<T>(timeoutMs: number, poll: () => Promise<T | null>): Promise<T | null> {
    const { world } = this.deployment;
    for (const beganMs = world.nowMs; ;) {
      const result = await poll();
      const waitedMs = world.nowMs - beganMs;
      if (result !== null || waitedMs >= timeoutMs) return result;
      await this.wait(Math.min(2000, 20 + waitedMs / 3));
    }
  }

  /** Repeats an attempt until it reports no problem. The run fails if that takes too long. */
  async expect(invariant: string, timeoutMs: number, attempt: () => Promise<string | null>): Promise<void> {
    let problem: string | null = null;
    await this.until(timeoutMs, async () => ((problem = await attempt()) === null ? true : null));
    if (problem !== null) await this.deployment.fail(invariant, problem);
  }

  /** A call at this machine must soon succeed. */
  expectCall(
    invariant: string,
    machine: Machine,
    what: string,
    work: (manager: Manager) => Promise<unknown>,
  ): Promise<void> {
    return this.expect(invariant, callsMs, async () => {
      const result = await machine.call(work);
      return result.ok ? null : `${what} at ${machine.name}: ${result.error}`;
    });
  }

  anyMember(): Machine {
    return pick(this.prng, this.deployment.members);
  }

  async status(at: Machine = this.anyMember()): Promise<ClusterStatus | null> {
    const result = await at.call((manager) => manager.status(), 3000);
    if (!result.ok) return null;
    for (const { id, health } of result.value.nodes) {
      if (health?.role !== 'leader' || !health.ready || this.deployment.expectsErrors) continue;
      if (this.deployment.isFormed) await this.#noteLeader(id, health.term);
    }
    return result.value;
  }

  /** `bootstrap.md`: a node that works alone leads an empty log of its own, and discards it soon after it has met the cluster. */
  async #noteLeader(nodeId: string, term: number): Promise<void> {
    const { machines, world } = this.deployment;
    const atMs = world.nowMs;
    const first = this.#leaders.get(term) ?? { nodeId, atMs };
    this.#leaders.set(term, first);
    if (first.nodeId === nodeId) return;
    await this.wait(discardMs);
    const ledOwnLog = (leader: SeenLeader): boolean => {
      const afterMs = (machines.get(leader.nodeId)?.discardedLogAtMs ?? Infinity) - leader.atMs;
      return afterMs >= -deletionMs && afterMs <= discardMs;
    };
    if (ledOwnLog(first)) this.#leaders.set(term, { nodeId, atMs });
    else if (!ledOwnLog({ nodeId, atMs }))
      await this.deployment.fail(invariants.oneLeader, `${first.nodeId} and ${nodeId} lead term ${term}`);
  }

  /** A restored cluster continues at the term of its backup. */
  forgetLeaders(): void {
    this.#leaders.clear();
  }

  /** The running voters, according to a status. */
  votersIn({ nodes }: ClusterStatus): readonly Machine[] {
    return this.deployment.members.filter(({ name }) => nodes.some(({ id, votes }) => votes && id === name));
  }

  /** The voters that have been stopped for good, but not replaced yet. */
  lostVotersIn({ nodes }: ClusterStatus): readonly Machine[] {
    return [...this.deployment.machines.values()].filter(
      ({ isEnabled, name }) => !isEnabled && nodes.some(({ id, votes }) => votes && id === name),
    );
  }

  /** Waits until the status shows every running node as ready, and tolerance of so many failures. Null if that does not happen soon. */
  whenReady(tolerated = 0): Promise<ClusterStatus | null> {
    return this.until(15_000, async () => {
      const status = await this.status();
      const isReady = ({ name }: Machine): boolean =>
        status?.nodes.find(({ id }) => id === name)?.health?.ready === true;
      if (status === null || !this.deployment.members.every(isReady)) return null;
      return tolerated === 0 || (status.survives?.nodes ?? 0) >= tolerated ? status : null;
    });
  }

  /** Adds a machine as the guides say, and puts it into the `join` lists. It is not started yet. */
  newMachine(voters: readonly string[] = []): Machine {
    const { deployment } = this;
    const { members } = deployment;
    const settings: ManagerConfigInput = deployment.hasAutopilot
      ? { voters: members[0]?.settings.voters }
      : { ...(deployment.form !== 'unset' && { voters }) };
    return deployment.add({ ...settings, bootstrap: 'never', join: deployment.seedsAmong(members) });
  }

  /** Starts a machine, with a current `join` list unless the operator forgets that. */
  start(machine: Machine): void {
    const { deployment } = this;
    const others = deployment.members.filter((other) => other !== machine);
    if (!deployment.mix.hasStaleJoin) {
      const join = new Set([...(machine.settings.join ?? []), ...deployment.seedsAmong(others)]);
      machine.settings = { ...machine.settings, join: [...join] };
    }
    machine.start();
    if (this.#hasDeadSeeds(machine)) void this.#excuseIfAlone(machine);
  }

  #hasDeadSeeds(machine: Machine): boolean {
    return !this.deployment.members.some(
      (other) => other !== machine && machine.settings.join?.includes(other.address),
    );
  }

  /**
   * The guides demand a valid `join` address. A node that finds no peer without one is the operator's error, which its status must name.
   */
  async #excuseIfAlone(machine: Machine): Promise<void> {
    await this.wait(5000);
    const result = await machine.call((manager) =>
      manager.getAliveMembers().every(({ id }) => id === machine.name),
    );
    if (result.ok && result.value) this.deployment.disturb();
  }

  /** Runs one operation of a client at this host, if it supports the workload. @returns its error. */
  async attempt(host: Machine | ClientProcess, workload: Workload): Promise<string | null> {
    const process = (host instanceof ClientProcess ? host : host.process) as Caller;
    if (!this.clients.workloadsOf(process).includes(workload)) return null;
    const result = await process.call(() => this.clients.perform(process, workload, true));
    return result.ok ? null : `${workload} at ${host.name}: ${result.error}`;
  }

  /** Each of these workloads, if the seed uses it, must soon succeed at one of the hosts. */
  async expectService(
    invariant: string,
    hosts: readonly (Machine | ClientProcess)[],
    workloads: readonly Workload[] = this.deployment.workloads,
  ): Promise<void> {
    for (const workload of workloads)
      await this.expect(invariant, callsMs, () => this.attempt(pick(this.prng, hosts), workload));
  }

  /** Every workload must soon succeed at one node, and in each process of the service. */
  async expectClientsServed(): Promise<void> {
    const hosts = [this.anyMember(), ...this.deployment.runningServices];
    await Promise.all(hosts.map((host) => this.expectService(invariants.serves, [host])));
  }

  async stopService(service: ClientProcess): Promise<void> {
    service.isStopping = true;
    const result = await service.call((client) => client.stop());
    if (!result.ok) await this.deployment.fail(invariants.serves, result.error);
  }

  /** Ends all faults, and waits until every node is ready. */
  async settle(): Promise<void> {
    const { deployment } = this;
    deployment.world.perform({ type: 'calm' });
    await this.expect(invariants.recovers, recoveryMs, () => this.repair());
    deployment.calmSinceMs ??= deployment.world.nowMs + aftermathMs;
    deployment.note('all nodes are ready');
    await this.wait(deployment.calmSinceMs - deployment.world.nowMs);
  }

  /** Follows the advice of the nodes that have not recovered by themselves. @returns the problems of all nodes. */
  async repair(): Promise<string | null> {
    const { members, world } = this.deployment;
    const problems = await Promise.all(members.map((machine) => this.#problemOf(machine)));
    for (const [at, machine] of members.entries()) {
      const problem = problems[at] ?? null;
      const sinceMs = this.#unreadySinceMs.get(machine) ?? world.nowMs;
      if (problem === null) this.#unreadySinceMs.delete(machine);
      else if (world.nowMs - sinceMs < patienceMs) this.#unreadySinceMs.set(machine, sinceMs);
      else if (await this.#followAdvice(machine, problem)) this.#unreadySinceMs.delete(machine);
    }
    return (
      members.flatMap(({ name }, at) => (problems[at] ? `${name}: ${problems[at]}` : [])).join(' | ') || null
    );
  }

  /** `transactions.md`: without the control store that has decided them, the operator ends prepared transactions. */
  async resolveInDoubt(): Promise<void> {
    for (const machine of this.deployment.members)
      await machine.call(async ({ transactions }) => {
        for (const id of await transactions.inDoubt())
          await transactions.force(id, 'aborted', { reason: 'the control store was lost' });
      });
  }

  /** Null if the node is ready, and none of its Raft groups has failed. */
  async #problemOf(machine: Machine): Promise<string | null> {
    const result = await machine.call((manager) => manager.healthCheck(), 1000);
    if (machine.exitError !== null || !result.ok) return machine.exitError ?? 'it does not respond';
    const { checks, ready } = result.value;
    const failing = checks.filter(({ ok }) => !ok).map(({ name, detail }) => `${name}: ${detail}`);
    const isBroken = !ready || failing.some((text) => advice.restart.test(text));
    return isBroken ? failing.join('; ') : null;
  }

  async #followAdvice(machine: Machine, problem: string): Promise<boolean> {
    const { members } = this.deployment;
    const others = members.filter((other) => other !== machine);
    const shownVoters = advice.voters.exec(problem)?.[1];
    if (advice.wipe.test(problem) && others.length > 0) {
      this.did('advice.wipe', `${machine.name}: ${problem}`);
      machine.wipe();
    } else if (advice.restart.test(problem)) {
      this.did('advice.restart', `${machine.name}: ${problem}`);
      await machine.shutDown(this.prng.chance(0.5) && this.deployment.mix.leaveQuorumWaitMs === 0);
    } else if (shownVoters !== undefined) {
      this.did('advice.voters', `${machine.name}: ${problem}`);
      await machine.shutDown(false);
      machine.settings = { ...machine.settings, voters: shownVoters.split(', ') };
    } else if (this.#hasDeadSeeds(machine) && others.length > 0 && advice.join.test(problem)) {
      this.did('advice.join', `${machine.name}: ${problem}`);
      await machine.shutDown(false);
      machine.settings = { ...machine.settings, join: others.map(({ address }) => address) };
    } else return false;
    this.start(machine);
    return true;
  }
}

/** The fixes that a node can name. */
const advice = {
  wipe: /this node has the wrong data directory|(?:start|restart) (?:it|this node) with an empty data/i,
  restart: /has failed.*restart|has stopped.*restart/is,
  voters: /gossip shows the voters (.*?): update `voters`/,
  join: /no other node found|no cluster has been found|`join`/,
};
