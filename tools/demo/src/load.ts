/** The handle on the load generator: starts and stops it, and compares its acknowledged writes with what the nodes hold. */
import { ClusterClient } from '@cluster/manager/node';
import type { ProcessGroup, Program } from '@cluster/programs';
import type { ClientAccess } from '@cluster/programs/cluster';
import type { AcknowledgedWrite, ClientConfig, FromClient } from './protocol.ts';

const patienceMs = 120_000;

export class Load {
  readonly writes: AcknowledgedWrite[] = [];
  /** The totals of its last report. */
  totals: Omit<FromClient, 'kind' | 'writes'> = {
    reads: 0,
    failed: 0,
    lastError: null,
    longestMs: 0,
    sessions: null,
  };
  #client: Program | null = null;

  /** Resolves when the first write is acknowledged. */
  async start(group: ProcessGroup, program: string, config: ClientConfig): Promise<void> {
    this.#client = group.run('the client', program, config, ({ writes, ...totals }: FromClient) => {
      this.writes.push(...writes);
      this.totals = totals;
    });
    await group.until('the first write is acknowledged', () => this.writes.length > 0, patienceMs);
  }

  stop(group: ProcessGroup): Promise<void> {
    return group.finish([this.#client], patienceMs);
  }

  /** Reads the local replica of each node. @returns the number of acknowledged writes that at least one lacks. */
  async countLost({ nodes, ...identity }: ClientAccess): Promise<number> {
    const lost = new Set<number>();
    const readFrom = async (node: ClientAccess['nodes'][number]): Promise<void> => {
      await using client = await ClusterClient.connect({ ...identity, nodes: [node] });
      const { rows } = await client.query('SELECT id FROM ledger', { local: true, timeoutMs: 20_000 });
      const present = new Set(rows.map((row) => Number(row[0])));
      for (const { id } of this.writes) if (!present.has(id)) lost.add(id);
    };
    await Promise.all(nodes.map(readFrom));
    return lost.size;
  }
}
