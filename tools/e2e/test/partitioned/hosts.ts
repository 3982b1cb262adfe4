/**
 * The example's replicas of one partition in one process, with real Raft groups and LevelDBs. The test supplies the placements.
 * Each node's ID is a letter, so a string lists nodes.
 */
import { existsSync, mkdtempSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import type { Raft, RaftChannel } from '@cluster/raft';
import type { ManagedGroupStore } from '@cluster/raft/node';
import { onTestFinished } from 'vitest';
import type { Project } from '../testing.ts';
import { eventually, type Placement } from './cluster.ts';

interface Host {
  readonly store: ManagedGroupStore;
  follow(placement: Placement): Promise<void>;
  serve(request: readonly string[]): Promise<string[][] | undefined>;
}

type Handler = (input: unknown) => Promise<unknown>;

const all = 'abcdefghi';
const groupId = 0;
const timings = { heartbeatMs: 50, electionTimeoutMinMs: 500, electionTimeoutMaxMs: 1000 };
const entry = `export { openGroupStore } from '@cluster/raft/node';
export { partitionOf } from './partitioned/placement.js';
export { replicas } from './partitioned/replicas.js';`;

export const placed = (wanted: string, voters = wanted): Placement => ({
  groupId,
  version: 1,
  wanted: wanted.split(''),
  hosts: wanted.split(''),
  voters: voters.split(''),
});

export class Hosts {
  /** These nodes follow no placement, and gossip does not list them. */
  down = '';
  /** Delays a leader's confirmation of a removal. */
  onConfirmed = async (): Promise<void> => undefined;
  readonly #hosts = new Map<string, Host>();
  readonly #handlers = new Map<string, Handler>();
  readonly #listeners = new Map<string, Parameters<RaftChannel['onMessage']>[0]>();
  #key = '';

  /** The partition is on a, b and c, and has one value. */
  static async withValue({ directory }: Project): Promise<Hosts> {
    writeFileSync(join(directory, 'hosts.mjs'), entry);
    const { openGroupStore, partitionOf, replicas } = await import(join(directory, 'hosts.mjs'));
    const hosts = new Hosts();
    for (const nodeId of all) {
      const store: ManagedGroupStore = await openGroupStore({
        nodeId,
        dataDir: mkdtempSync(join(directory, 'host-')),
      });
      onTestFinished(() => store.stop());
      hosts.#hosts.set(nodeId, {
        store,
        ...replicas(hosts.#manager(nodeId), store, hosts.#rpc(nodeId), timings),
      });
    }
    do hosts.#key += 'k';
    while (partitionOf(hosts.#key) !== groupId);
    await hosts.settle(placed('abc', ''), 'abc');
    await hosts.#host('a').serve(['PUT', hosts.#key, 'value']);
    return hosts;
  }

  replica(id: string): Raft | undefined {
    return this.#host(id).store.get(groupId);
  }

  /** The nodes that have a LevelDB. */
  stored(ids = all): string {
    return this.#up(ids)
      .filter((id) => existsSync(this.#host(id).store.directoryOf(groupId)))
      .join('');
  }

  values(ids: string): Promise<unknown[]> {
    return Promise.all(
      this.#up(ids).map(async (id) => (await this.#host(id).serve(['GET', this.#key]))?.[0]?.[1]),
    );
  }

  async stop(ids: string): Promise<void> {
    for (const id of ids) await this.replica(id)?.stop();
  }

  /** As in the server, a step that fails is left to the next round. */
  async follow(placement: Placement, rounds: number, ids = all): Promise<void> {
    for (let round = 0; round < rounds; round++)
      await Promise.allSettled(this.#up(ids).map((id) => this.#host(id).follow(placement)));
  }

  /** Lets the nodes `ids` follow a placement until only `voters` vote and store the partition, and the first of them leads. */
  async settle(placement: Placement, voters: string, ids = all): Promise<void> {
    await eventually(async () => {
      await this.follow(placement, 1, ids);
      const statuses = this.#up(voters).map((id) => this.replica(id)?.status());
      const views = statuses.map((status) => `${status?.leaderId} ${status?.voters.toSorted().join('')}`);
      return [this.stored(ids), ...new Set(views)];
    }, [voters, `${voters[0]} ${voters}`]);
  }

  /** Raises the term and the commit index of the group on `ids` above those of another node. */
  async overtake(ids: string, other: string): Promise<void> {
    const { commitIndex, term } = (this.replica(other) as Raft).status();
    const raft = this.replica(ids.charAt(0)) as Raft;
    while (raft.status().commitIndex < commitIndex + 20) await raft.barrier();
    while (raft.status().term <= term)
      for (const order of [ids.slice(1) + ids.charAt(0), ids])
        await eventually(
          () => this.follow(placed(order), 1).then(() => raft.status().leaderId),
          order.charAt(0),
        );
  }

  #host(id: string): Host {
    return this.#hosts.get(id) as Host;
  }

  #up(ids: string): string[] {
    return ids.split('').filter((id) => !this.down.includes(id));
  }

  #manager(nodeId: string): object {
    const channel: RaftChannel = {
      send: (to, bytes) =>
        void setImmediate((copy) => this.#listeners.get(to)?.(nodeId, copy), Uint8Array.from(bytes)),
      onMessage: (listener) => void this.#listeners.set(nodeId, listener),
    };
    return {
      nodeId,
      raftChannel: () => channel,
      getAliveMembers: () => this.#up(all).map((id) => ({ id })),
      propose: async () => undefined,
    };
  }

  #rpc(nodeId: string): (topic: string, handle: Handler) => (to: string, input: unknown) => Promise<unknown> {
    return (topic, handle) => {
      this.#handlers.set(`${nodeId} ${topic}`, handle);
      return async (to, input) => {
        const output = await this.#handlers.get(`${to} ${topic}`)?.(JSON.parse(JSON.stringify(input)));
        if (topic === 'removal' && output === true) await this.onConfirmed();
        return output;
      };
    };
  }
}
