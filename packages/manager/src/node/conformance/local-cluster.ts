/** Real nodes in this process, on loopback, with durable Raft logs. */
import { randomBytes } from 'node:crypto';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { silentLogger } from '@cluster/core';
import { withoutUndefined } from '@cluster/core/support';
import { codeOf } from '../../base/errors.ts';
import { type CertificateAndKey, createAuthority, issueNodeCertificate } from '../authority.ts';
import type { ClusterNetworkManager, CreateOptions } from '../create.ts';
import { ObservedReplica } from './observed-replica.ts';
import type { Run } from './run.ts';

export const voters: readonly string[] = ['n1', 'n2', 'n3'];
export const sessionsMax = 8;
const clusterName = 'conformance';
/** A node that was just added does not know that yet, and an election can interrupt a barrier. */
const transientCodes: ReadonlySet<unknown> = new Set([
  'MANAGER_NOT_VOTER',
  'MANAGER_REPLICA_BEHIND',
  'RAFT_NO_LEADER',
  'RAFT_TIMEOUT',
]);
const retryMs = 25;
/** The election timeouts are explicit, because those of `stallToleranceMs` would delay every start. */
const raft: CreateOptions['raft'] = {
  sessionsMax,
  logTailEntries: 0,
  quiesce: false,
  heartbeatMs: 100,
  electionTimeoutMinMs: 500,
  electionTimeoutMaxMs: 1000,
  wal: { growthBytes: 256 * 1024 },
};

interface Member {
  readonly node: ClusterNetworkManager;
  readonly replica: ObservedReplica;
}

export class LocalCluster {
  readonly #run: Run;
  readonly #name: string;
  readonly #options: CreateOptions;
  // With credentials of its own, it cannot meet another cluster on this machine.
  readonly #authority: Promise<CertificateAndKey> = createAuthority();
  readonly #gossipKey = randomBytes(32).toString('base64');
  readonly #members = new Map<string, Member>();

  constructor(run: Run, name: string, options: CreateOptions = {}) {
    this.#run = run;
    this.#name = name;
    this.#options = options;
  }

  /** The running nodes. */
  get nodeIds(): readonly string[] {
    return [...this.#members.keys()];
  }

  /** @param nodeId of a running node. */
  member(nodeId: string): Member {
    return this.#members.get(nodeId) as Member;
  }

  dataDirOf(nodeId: string): string {
    return join(this.#run.dir, this.#name, nodeId, 'raft');
  }

  openReplica(nodeId: string): Promise<ObservedReplica> {
    return ObservedReplica.open(this.#run, `${this.#name}/${nodeId}`);
  }

  async start(nodeIds: readonly string[]): Promise<void> {
    for (const nodeId of nodeIds) {
      const seeds = [...this.#members.values()].map(({ node }) => `127.0.0.1:${node.gossipAddress.port}`);
      const replica = await this.openReplica(nodeId);
      const node = await replica.createNode({
        ...this.#options,
        nodeId,
        clusterName,
        bind: '127.0.0.1:0',
        voters: { expect: 3 },
        dataDir: this.dataDirOf(nodeId),
        tls: await issueNodeCertificate(await this.#authority, { clusterName, nodeId }),
        gossipKeys: [this.#gossipKey],
        coordination: false,
        // The timeout of the step comes first, and names the call that hangs.
        queryTimeoutMs: 3_600_000,
        membershipTimeoutMs: 3_600_000,
        joinTimeoutMs: 600_000,
        logger: silentLogger,
        trace: { steps: 0 },
        raft: { ...this.#options.raft, ...withoutUndefined(raft) },
        // All nodes share one event loop, often on a busy CI machine.
        stallToleranceMs: 20_000,
        attemptTimeoutMs: 5000,
        messaging: { backoffMaxMs: 500 },
      });
      this.#run.signal.throwIfAborted();
      await node.start();
      this.#members.set(nodeId, { node, replica });
      if (seeds.length > 0) await node.joinCluster(seeds);
    }
  }

  async stop(): Promise<void> {
    const members = [...this.#members.values()];
    this.#members.clear();
    await Promise.all(members.map(({ replica }) => replica.close()));
  }

  /** Waits until all running replicas have caught up, and checks that they are equal. @returns their state. */
  async compare(): Promise<unknown> {
    await this.catchUp();
    const state = await this.member('n1').replica.read();
    await this.expectState(state);
    return state;
  }

  async expectState(state: unknown): Promise<void> {
    await this.catchUp();
    for (const { replica } of this.#members.values()) await replica.expectState(state);
  }

  async catchUp(): Promise<void> {
    await Promise.all([...this.#members.values()].map(({ node }) => this.#barrier(node)));
  }

  async #barrier(node: ClusterNetworkManager): Promise<number> {
    const { signal } = this.#run;
    for (;;) {
      try {
        return await node.barrier();
      } catch (error) {
        if (!transientCodes.has(codeOf(error))) throw error;
        await sleep(retryMs, undefined, { signal });
      }
    }
  }
}
