import type { ClusterNetworkManager } from '@cluster/manager/node';
import { crashable, type NodeOptions, TestCluster } from '@cluster/manager/testing/cluster';
import { vi } from 'vitest';

/** Three voters, whose leader can crash any number of times. */
export class FailingCluster extends TestCluster {
  readonly #crashes = new Map<string, () => Promise<void>>();
  #crashed: string | null = null;

  async startVoters(...options: readonly NodeOptions[]): Promise<void> {
    const voters = ['a', 'b', 'c'];
    for (const id of voters)
      this.#crashes.set(id, await crashable(() => this.join(id, { voters }, ...options)));
  }

  /** Restarts the node that has crashed, and returns the leader on which all nodes agree. */
  async heal(): Promise<ClusterNetworkManager> {
    const crashed = this.#crashed;
    this.#crashed = null;
    if (crashed !== null) this.#crashes.set(crashed, await crashable(() => this.restart(crashed)));
    return vi.waitFor(
      async () => {
        await Promise.all(this.nodes.map((node) => node.read('SELECT 1', { local: true })));
        const leader = this.nodes.find((node) => node.leadership.isLeader);
        if (leader === undefined) throw new Error('There is no leader.');
        return leader;
      },
      { timeout: 60_000 },
    );
  }

  /** Its connections close first, so no call in flight gets a response. */
  async crash({ nodeId }: ClusterNetworkManager): Promise<void> {
    this.#crashed = nodeId;
    await this.#crashes.get(nodeId)?.();
  }
}
