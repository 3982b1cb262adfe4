/** The stories' handle on the load generator: starts and stops it, and compares its acknowledged writes with what the nodes hold. */
import { writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import type { DemoCluster } from './demo-cluster.ts';
import type { FleetProcess } from './fleet.ts';
import type { ClientConfig, FromClient, ToClient } from './protocol.ts';
import { findLostWrites } from './verify.ts';

const bounds = { start: 90_000, write: 20_000, stop: 60_000, applied: 30_000 };

export class Load {
  readonly #cluster: DemoCluster;
  readonly #rates: Pick<ClientConfig, 'writesPerSecond' | 'readsPerSecond' | 'sessions'>;
  readonly #folder: string;
  #config: ClientConfig | null = null;
  #client: FleetProcess<ToClient, FromClient> | null = null;

  constructor(
    cluster: DemoCluster,
    folder: string,
    rates: Pick<ClientConfig, 'writesPerSecond' | 'readsPerSecond' | 'sessions'>,
  ) {
    this.#cluster = cluster;
    this.#folder = folder;
    this.#rates = rates;
  }

  /** What a client needs to reach this cluster; null before {@link prepare}. */
  get config(): ClientConfig | null {
    return this.#config;
  }

  /** Once the nodes listen. */
  async prepare(): Promise<void> {
    this.#config = { ...(await this.#cluster.clientConfig()), ...this.#rates };
  }

  async start(): Promise<void> {
    const cluster = this.#cluster;
    const file = join(this.#folder, 'client.json');
    await writeFile(file, JSON.stringify(this.#config), { mode: 0o600 });
    const client = cluster.startBeside<ToClient, FromClient>('client', cluster.programs.client, [file]);
    this.#client = client;
    let ready = false;
    client.onMessage((message) => {
      if (message.kind === 'ready') ready = true;
      if (message.kind === 'failed') cluster.fail(`client: ${message.line}`);
      cluster.state.takeClient(message);
    });
    await cluster.until('the client connects', () => ready, bounds.start);
    client.send({ kind: 'start' });
    await cluster.until(
      'the first write is acknowledged',
      () => cluster.state.writes.length > 0,
      bounds.write,
    );
  }

  async stop(): Promise<void> {
    const client = this.#client;
    if (client === null || !client.running) return;
    client.expectExit();
    client.send({ kind: 'stop' });
    await this.#cluster.until('the client finishes what it has begun', () => !client.running, bounds.stop);
  }

  /** @returns the number of acknowledged writes that at least one voter lacks. */
  async countLostWrites(): Promise<number> {
    const { state } = this.#cluster;
    const target = Math.max(...[...state.status.values()].map((status) => status.commitIndex));
    await this.#cluster.until(
      `every voter has applied index ${target}`,
      () =>
        state.voters.length > 0 &&
        state.voters.every((id) => (state.status.get(id)?.appliedIndex ?? 0) >= target),
      bounds.applied,
    );
    if (this.#config === null) return state.writes.length;
    return findLostWrites(
      {
        ...this.#config,
        nodes: this.#cluster.addresses().filter(({ nodeId }) => state.voters.includes(nodeId)),
      },
      state.writes.map((write) => write.id),
    );
  }
}
