/** The cluster on which every demo story runs. Every wait has a description and a generous timeout; a timeout is a completion failure. */
import { type ClientAccess, ProcessCluster, type ProcessClusterOptions } from '@cluster/programs/cluster';
import { ClusterState } from './cluster-state.ts';
import { lowMemory } from './memory.ts';
import type { Programs } from './programs.ts';
import {
  type ClientConfig,
  type FromNode,
  type NodeSettings,
  type NodeStatus,
  type ToNode,
  wallNowMs,
} from './protocol.ts';
import type { View } from './view.ts';

export interface StoryOptions extends ProcessClusterOptions, Pick<NodeSettings, 'etcdEndpoints'> {
  /** How long the load runs. */
  readonly seconds: number;
  readonly programs: Programs;
  readonly view: View;
}

/** A story of the demo. */
export interface Playable<Summary extends { readonly ok: boolean }> {
  readonly cluster: DemoCluster;
  assemble(): Promise<void>;
  /** Never throws for a failed check: the summary reports it. */
  play(): Promise<Summary>;
  render(summary: Summary): string;
}

type StorySettings = Omit<NodeSettings, 'etcdEndpoints' | 'rack'>;

const joinMaxMs = 90_000;
const applyMaxMs = 30_000;

export class DemoCluster extends ProcessCluster<ToNode, FromNode, NodeStatus> {
  readonly state: ClusterState;
  /** Waits that timed out, and other errors. */
  readonly failures: string[] = [];
  readonly #options: StoryOptions;
  readonly #settings: StorySettings;
  readonly #listeners: ((nodeId: string, message: FromNode) => void)[] = [];

  constructor(options: StoryOptions, settings: StorySettings) {
    super('demo', { ...options, tuning: lowMemory });
    this.#options = options;
    this.#settings = settings;
    this.state = new ClusterState(options.nodeIds, (line) => options.view.feed(line));
  }

  /** Subscribes to the nodes' IPC messages. */
  onMessage(listener: (nodeId: string, message: FromNode) => void): void {
    this.#listeners.push(listener);
  }

  /** Starts the nodes; resolves when all see each other alive and there is a leader. */
  async assemble(): Promise<void> {
    const { nodeIds, state } = this;
    const { voters } = this.#settings;
    const setting = voters === undefined ? '' : ` with voters: { expect: ${voters.expect} }`;
    this.#options.view.act('creating a CA, node certificates and a gossip key');
    this.#options.view.act(`starting ${nodeIds.length} processes${setting}`);
    await this.startAll();
    await this.until(
      'all nodes see all nodes alive',
      () => state.agree(nodeIds, nodeIds, ['Alive']),
      joinMaxMs,
    );
    await this.until('a leader is elected', () => state.leader !== null, joinMaxMs);
  }

  async startLoad(rates: Omit<ClientConfig, keyof ClientAccess>): Promise<void> {
    await this.state.load.start(this, this.#options.programs.client, {
      ...(await this.clientAccess('load')),
      ...rates,
    });
  }

  /** Waits until the voters have caught up. @returns the number of acknowledged writes that at least one of them lacks. */
  async countLostWrites(): Promise<number> {
    const { state } = this;
    const target = state.commitIndex;
    const hasApplied = (id: string): boolean => (state.status.get(id)?.appliedIndex ?? 0) >= target;
    const haveApplied = (): boolean => state.voters.length > 0 && state.voters.every(hasApplied);
    await this.until(`every voter has applied index ${target}`, haveApplied, applyMaxMs);
    const { nodes, ...identity } = await this.clientAccess('load');
    return state.load.countLost({
      ...identity,
      nodes: nodes.filter(({ nodeId }) => state.voters.includes(nodeId)),
    });
  }

  /** Immediately, with SIGKILL. */
  kill(nodeId: string, why: string): void {
    this.#options.view.act(`killing ${why} ${nodeId} with SIGKILL`);
    this.nodes.get(nodeId)?.process.kill('SIGKILL');
    this.state.lose(nodeId);
  }

  /** Starts the node again on its own data; resolves to the time until it has rejoined. */
  async restart(victim: string): Promise<number> {
    const { state } = this;
    this.#options.view.act(`restarting ${victim} on its data directory`);
    const restartedMs = wallNowMs();
    const target = state.commitIndex;
    await this.launch(victim);
    await this.until(
      `${victim} has rejoined, and is a spare or has applied index ${target}`,
      () => {
        const status = state.status.get(victim);
        if (status === undefined || !state.agree(state.running, state.running, ['Alive'])) return false;
        return state.voters.includes(victim) ? status.appliedIndex >= target : status.role === 'none';
      },
      joinMaxMs,
    );
    return Math.round(wallNowMs() - restartedMs);
  }

  /** Stops a node gracefully and restarts it in place, as a service supervisor does. Resolves when it has joined. */
  async cycle(nodeId: string): Promise<void> {
    await this.stop([nodeId]);
    this.state.lose(nodeId);
    await this.start(nodeId);
  }

  /** Runs an act of the story; failed checks go to {@link failures}. */
  async attempt(act: () => Promise<void>): Promise<void> {
    try {
      await act();
    } catch (error) {
      this.#options.signal?.throwIfAborted();
      this.failures.push(error instanceof Error ? error.message : String(error));
    }
  }

  protected programOf(nodeId: string): { readonly program: string; readonly settings: NodeSettings } {
    const { programs, etcdEndpoints } = this.#options;
    const rack = `rack-${(this.nodeIds.indexOf(nodeId) % 3) + 1}`;
    return { program: programs.node, settings: { ...this.#settings, rack, etcdEndpoints } };
  }

  protected heard(nodeId: string, message: FromNode): void {
    this.state.takeNode(nodeId, message, wallNowMs());
    for (const listener of this.#listeners) listener(nodeId, message);
  }
}
